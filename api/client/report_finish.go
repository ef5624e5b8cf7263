package client

import gavelv1 "gavel/api/gavel/v1"

// Finish records when an auction's winner finished, and what the result was then worth to a requester who pays for
// speed. Since version 10 of the farm's rules, the field Worth depends on the field Millis only if the winner promised
// a finish time.
type Finish struct {
	Millis int64 `json:"millis"` // since bidding opened
	// Worth is in micro-credits. Worth minus Report.Reference is the auction's price. In a pool that pays by time, that
	// price is for the declared size, and Report.Bill has the pay for the time that the run took.
	Worth int64 `json:"worth"`
}

func finishOf(b *gavelv1.Build) *Finish {
	if f := b.GetScoring().GetFinish(); f != nil {
		return &Finish{Millis: f.FromMillis, Worth: f.Value}
	}
	return nil
}
