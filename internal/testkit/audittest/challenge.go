package audittest

import (
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// What the new panel finds when a build is challenged.
const (
	FindsSame    = string(plain)
	FindsOther   = string(failing) // all members find the same result, but not the delivered one
	FindsNothing = string(timed)   // every member finds a different result
)

// Challenge makes a requester challenge the result of a plain, certified build. It returns when
// the challenge is settled and certified too.
func (w *World) Challenge(of raftfsm.ID, finds string) (raftfsm.ID, error) {
	var transcripts = map[raftfsm.ID][]byte{}
	var item *raftfsm.CertifiedItem
	for i := range w.Applied {
		for _, t := range w.Applied[i].Transcripts {
			transcripts[t.Digest] = t.Bytes
		}
		for _, x := range w.Applied[i].Items {
			if x.Certified != nil && x.Certified.Build == of {
				item = x.Certified
			}
		}
	}
	if item == nil {
		return raftfsm.ID{}, fmt.Errorf("challenging build %x: it was not certified", of[:4])
	}
	claim, rest, _ := build.SplitTranscript(transcripts[item.Transcript])
	out := w.send(w.command(w.Requesters[2], build.TypeChallenge, &build.Challenge{Claim: claim, Rest: rest, Certificate: item.Certificate, Reason: "it looks odd"}))[0]
	if out.Code != build.Done {
		return raftfsm.ID{}, fmt.Errorf("challenging build %x: %s", of[:4], out.Detail)
	}
	b, _ := w.state().Build(out.Subject)
	pool, _ := w.state().Pool(b.Terms.Pool)
	w.plans[b.ID] = &plan{kind: kind(finds), order: w.orders[of], lane: pool.Lane, pool: pool.Name}
	w.orders[b.ID] = w.orders[of]
	return out.Subject, w.finish(out.Subject)
}
