package build

import (
	"testing"

	"gavel/raftfsm/wire"
)

func FuzzAccessCommands(f *testing.F) {
	payloads := func() []wire.Record { return []wire.Record{&JoinWorker{}, &ChangeCIRule{}, &TokenUse{}, &StartJob{}} }
	for _, p := range payloads() {
		f.Add(wire.Encode(p))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, p := range payloads() {
			roundTrip(t, raw, p)
		}
	})
}
