package lineageindex

import (
	"bytes"
	"testing"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// narrowed is the assurance of a result that three of twelve parties have checked.
var narrowed = assurance.Assurance{
	Verdict: assurance.Reproduced, Confirmations: 2,
	Draw: assurance.Draw{Parties: 12, Accomplices: 2, AllowedPPM: 100_000, Ordered: 2, Others: 2, Asked: 2, Answered: 2},
}

func TestAStoredRunStaysNarrowed(t *testing.T) {
	r, fair := new(run), run{Assurance: assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 1}}
	if err := wire.Decode(wire.Encode(&run{Assurance: narrowed}), r); err != nil || r.Assurance.Draw != narrowed.Draw {
		t.Fatalf("%+v, %v", r.Assurance, err)
	}
	if r.rank() <= fair.rank() || !r.refutable() {
		t.Errorf("it has the rank %d, and a fair run %d; refutable: %v", r.rank(), fair.rank(), r.refutable())
	}
}

func FuzzRun(f *testing.F) {
	f.Add(wire.Encode(&run{Requester: "ann", Assurance: assurance.Assurance{Warm: true}}))
	f.Add(wire.Encode(&run{Assurance: narrowed}))
	f.Add(append(wire.Encode(&run{}), 0)) // a mark that says "not warm"
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r := new(run); wire.Decode(raw, r) == nil && !bytes.Equal(wire.Encode(r), raw) {
			t.Errorf("%x is encoded as %x", raw, wire.Encode(r))
		}
	})
}
