package scenarios

import (
	"fmt"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// settlementOracle computes from the record what each party must have got. It follows
// the sentences of docs/spec/PROTOCOL.md section 9, and does not use the code that paid.
func settlementOracle(s *State, b *build.Build) error {
	got := map[string]escrow.Credits{}
	var in, out escrow.Credits
	esc := build.EscrowID(b.ID)
	for _, t := range b.Transfers {
		got[t.Purpose] += t.Amount
		if t.To == esc {
			in += t.Amount
		}
		if t.From == esc {
			out += t.Amount
		}
	}
	if in != out || in != b.Terms.Budget+b.Terms.Priority {
		return fmt.Errorf("%v went into escrow, %v came out, want %v", in, out, b.Terms.Budget+b.Terms.Priority)
	}
	if _, ok := s.Ledger().Account(esc); ok {
		return fmt.Errorf("its escrow is still open")
	}
	p := &s.Genesis().Params
	slashed := map[ID]bool{} // who lost stake for its result, whole or in part
	for i := range b.Attempts {
		if b.Attempts[i].Slashed {
			slashed[b.Attempts[i].Worker] = true
		}
	}
	lost := map[ID]escrow.Credits{}
	for _, t := range b.Transfers {
		switch t.Purpose {
		case "validator", "recheck", "panel", "auctioneer", "upload", "slash", "fine":
			if t.From != esc {
				slashed[t.From] = true
				lost[t.From] += t.Amount
			}
		}
	}
	for id, amount := range lost {
		if amount > b.Stake {
			return fmt.Errorf("%s lost %v of a stake of %v", s.Name(id), amount, b.Stake)
		}
	}
	want := map[string]escrow.Credits{}
	seat := p.ValidatorFee
	if b.Terms.Vary != 0 { // one more build, in another environment
		seat *= 2
	}
	spotLane, toEnd := b.Terms.Budget > 0, seenToEnd(b)
	for i := range b.Attempts {
		a := &b.Attempts[i]
		built := a.State == build.AttemptOpened || a.State == build.AttemptCommitted
		if !spotLane || !built || slashed[a.Worker] || toEnd && hitLimit(a) {
			continue
		}
		switch {
		case a.Round == build.RoundRecheck:
			want["recheck"] += p.ValidatorFee
		case a.Round == build.RoundPanel:
			want["panel"] += seat
		case a.Seat > 0:
			want["validator"] += seat
		}
	}
	for _, purpose := range []string{"validator", "recheck", "panel"} {
		if got[purpose] != want[purpose] {
			return fmt.Errorf("%s fees of %v were paid, want %v", purpose, got[purpose], want[purpose])
		}
	}
	if spotLane && b.Earner != (ID{}) && got["auctioneer"] != p.AuctioneerFee {
		return fmt.Errorf("the auctioneer got %v", got["auctioneer"])
	}
	if got["slash"] > b.Stake*escrow.Credits(len(slashed)) {
		return fmt.Errorf("more was slashed than staked")
	}
	if b.Contest != nil {
		return contestOracle(b, got)
	}
	return winnerOracle(b, got)
}

// winnerOracle checks the price: Vickrey among the opened bids of those who did
// not default (values here are constant), the bid where results differ.
func winnerOracle(b *build.Build, got map[string]escrow.Credits) error {
	w := b.Builder()
	if w != nil && b.Posted {
		return postedOracle(b, w, got["price"])
	}
	if w != nil && b.Slot > 0 && b.Rules.Has(build.RuleLotteryPaysBuilder) { // a lottery's price is one fee
		fixed := *b
		fixed.Slot, fixed.Terms.Reserve, fixed.Price = 0, credit, credit
		return winnerOracle(&fixed, got)
	}
	if w == nil || b.Terms.Reserve == 0 {
		if got["price"] != 0 {
			return fmt.Errorf("a price of %v was paid although none was due", got["price"])
		}
		return nil
	}
	var want escrow.Credits
	switch b.Verdict {
	case build.Agreed, build.Unsampled, build.Judged, build.Failed:
		if earns(b, w) {
			want = b.Terms.Reserve - b.Reference
		}
	case build.NonDeterministic, build.EnvironmentDependent:
		// A builder that ran into its limit has another shape than the others;
		// the scenarios check that case.
		if got["price"] != 0 && got["price"] != b.Price {
			return fmt.Errorf("the winner got %v, its bid was %v", got["price"], b.Price)
		}
		return nil
	}
	if got["price"] != want {
		return fmt.Errorf("the winner got %v, want %v", got["price"], want)
	}
	// The reference leaves the best other standing domain's score.
	best := escrow.Credits(0)
	for i := range b.Bids {
		bid := &b.Bids[i]
		if bid.Revealed && !bid.Defaulted && !bid.Skipped && bid.Worker != w.Worker && bid.Domain != w.Domain {
			best = max(best, b.Terms.Reserve-bid.Price)
		}
	}
	if b.Reference > best {
		return fmt.Errorf("a reference of %v, the best other score is %v", b.Reference, best)
	}
	if len(b.Penalties) == 0 && b.Reference != best {
		return fmt.Errorf("a reference of %v, want %v", b.Reference, best)
	}
	return nil
}

// earns says that a builder is owed the whole price: its result stands, which since
// build.RulesRepeat any limit does where one is right, and need not have been stored.
func earns(b *build.Build, w *build.Attempt) bool {
	if w.State != build.AttemptOpened || w.Slashed {
		return false
	}
	right := w.Result() == b.Delivered
	same, first, seats, votes, panel := 0, 0, 0, 0, 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		right = right || b.Rules.Has(build.RuleLimitsDoNotVote) && hitLimit(w) && hitLimit(a) && a.Result() == b.Delivered
		if a.State != build.AttemptOpened && a.State != build.AttemptMismatched || a.Round == build.RoundRecheck {
			continue
		}
		alike := a.State == build.AttemptOpened && (a.Result() == w.Result() || hitLimit(a) && hitLimit(w))
		if a.Round == build.RoundPanel {
			if a.State != build.AttemptOpened {
				continue
			}
			seats++
			if alike {
				panel++
			}
			if !hitLimit(a) || hitLimit(w) {
				votes++
			}
			continue
		}
		first++
		if alike {
			same++
		}
	}
	if b.Verdict != build.Failed {
		return right || b.Verdict != build.Judged
	}
	return right && b.Rules.Has(build.RuleConfirmedResultPaid) && b.Sampling != build.SampledOut && (same == first || seats >= 3 && 2*panel > seats && 3*panel >= 2*votes)
}

func hitLimit(a *build.Attempt) bool {
	return a.State == build.AttemptOpened && a.Opening.Summary.Status.ResourceLimit()
}

// seenToEnd says that a panel decided for a result that hit no limit: since
// build.RulesRepeat runs that did earn no fee then.
func seenToEnd(b *build.Build) bool {
	result := b.Delivered
	if b.Contest != nil {
		result = map[build.State]ID{build.Upheld: b.Contest.Result, build.Refuted: b.Contest.Found}[b.Verdict]
	}
	seats, votes, with := 0, 0, 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Round != build.RoundPanel || a.State != build.AttemptOpened {
			continue
		}
		seats++
		if !hitLimit(a) {
			votes++
			if a.Result() == result {
				with++
			}
		}
	}
	return b.Rules.Has(build.RuleLimitsDoNotVote) && seats >= 3 && 2*with > seats && 3*with >= 2*votes
}
