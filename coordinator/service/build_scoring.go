package service

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// showScoring describes how an auction differs from a second-price auction. It
// returns nil if there is no difference.
func showScoring(b *build.Build, pool *build.Pool) *gavelv1.Scoring {
	if pool == nil || !pool.Lane.Auctions() || b.Posted {
		return nil
	}
	s := &gavelv1.Scoring{Falls: len(b.Terms.Value.Steps) > 1, Chance: pool.Settings.Chance}
	if !s.Falls && s.Chance <= 1 {
		return nil
	}
	if a := b.Builder(); s.Falls && a != nil && b.Verdict != 0 && (a.CommittedAt > 0 || b.Verdict == build.Cancelled) {
		s.Finish = &gavelv1.ValueStep{FromMillis: b.FinishMillis(a), Value: int64(b.PaidWorth(a))}
	}
	return s
}

// scoreOf returns an opened bid's score, if the build's value falls with time.
func scoreOf(b *build.Build, bid *build.Bid) *int64 {
	if len(b.Terms.Value.Steps) <= 1 {
		return nil
	}
	return new(int64(b.Score(bid)))
}
