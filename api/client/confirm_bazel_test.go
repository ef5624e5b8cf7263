package client

import (
	"bytes"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestOnlyTheWorkerThatGaveAnAnswerCounts(t *testing.T) {
	worker := func(n byte) []byte { return bytes.Repeat([]byte{n}, 32) }
	run := func(n byte, round build.Round, seat uint32, slashed bool) *gavelv1.Attempt {
		return &gavelv1.Attempt{WorkerId: worker(n), Round: round.String(), Seat: seat, Commitment: []byte{1}, Slashed: slashed}
	}
	builder, validator := run(1, build.RoundFirst, 0, false), run(2, build.RoundFirst, 1, true)
	for name, c := range map[string]struct {
		signer  []byte
		runs    []*gavelv1.Attempt
		want    byte
		slashed bool
	}{
		"an early answer is its builder's": {nil, []*gavelv1.Attempt{builder, validator, run(3, build.RoundPanel, 0, true)}, 1, false},
		"a direct answer is its signer's":  {worker(2), []*gavelv1.Attempt{builder, validator}, 2, true},
		"two builders have committed":      {nil, []*gavelv1.Attempt{builder, run(3, build.RoundFirst, 0, false)}, 0, false},
	} {
		a := &answer{InvocationAnswer: &gavelv1.InvocationAnswer{Worker: c.signer}, worker: idOf(c.signer)}
		a.identifyWorker(&givenBuild{Build: &gavelv1.Build{Attempts: c.runs}})
		if a.worker != idOf(worker(c.want)) || a.slashed != c.slashed {
			t.Errorf("%s: worker %d gave it, and is slashed: %t", name, a.worker[0], a.slashed)
		}
	}
}
