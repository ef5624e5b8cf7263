package client

import gavelv1 "gavel/api/gavel/v1"

// Finish records when an auction's winner finished, and what the result was then worth to a requester who pays for
// speed. Since version 10 of the farm's rules, the field Worth depends on the field Millis only if the winner promised
// a finish time.
type Finish struct {
	Millis int64 `json:"millis"` // since bidding opened
	Worth  int64 `json:"worth"`  // in micro-credits; the winner is paid Worth minus Report.Reference
}

func finishOf(b *gavelv1.Build) *Finish {
	if f := b.GetScoring().GetFinish(); f != nil {
		return &Finish{Millis: f.FromMillis, Worth: f.Value}
	}
	return nil
}
