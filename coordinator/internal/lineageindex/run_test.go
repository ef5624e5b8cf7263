package lineageindex

import (
	"bytes"
	"testing"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

func FuzzRun(f *testing.F) {
	f.Add(wire.Encode(&run{Requester: "ann", Assurance: assurance.Assurance{Warm: true}}))
	f.Add(append(wire.Encode(&run{}), 0)) // a mark that says "not warm"
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r := new(run); wire.Decode(raw, r) == nil && !bytes.Equal(wire.Encode(r), raw) {
			t.Errorf("%x is encoded as %x", raw, wire.Encode(r))
		}
	})
}
