package audit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// interruptedState returns the state that an audit saves when it is interrupted in the first
// epoch.
func interruptedState(t *testing.T, src tlog.Source) *resumeState {
	t.Helper()
	k := &kept{}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := Run(ctx, &interrupting{src, 1, cancel}, Options{Resume: k}); !errors.Is(err, context.Canceled) || k.raw == nil {
		t.Fatalf("interrupted: %v, %d bytes kept", err, len(k.raw))
	}
	return must(readResume(k.raw))
}

// A forged resume state with a correct digest only makes the audit start from the beginning. It
// neither stops the audit nor changes its findings.
func TestForgedStateEndsNoAudit(t *testing.T) {
	longtest.Slow(t)
	src := &overlay{files: begun()}
	good := wire.Encode(interruptedState(t, src))
	forgeries := map[string]func(x *resumeState){
		"a leaf more":        func(x *resumeState) { x.Leaves++ },
		"no leaves":          func(x *resumeState) { x.Leaves = 0 },
		"another position":   func(x *resumeState) { x.Position.Size = 256 },
		"no epochs":          func(x *resumeState) { x.Epochs = 0 },
		"an epoch more":      func(x *resumeState) { x.Epochs++ },
		"a later index":      func(x *resumeState) { x.Index += 1000 },
		"no key":             func(x *resumeState) { x.Keys = nil },
		"a key of nobody's":  func(x *resumeState) { x.Keys = append(x.Keys, []byte("key")) },
		"an event of no log": func(x *resumeState) { x.Events = append(x.Events, event{1, []byte("{}")}) },
		"money":              func(x *resumeState) { x.Ledger.minted++ },
		"half a snapshot":    func(x *resumeState) { x.Snapshot = x.Snapshot[:len(x.Snapshot)/2] },
		"a changed snapshot": func(x *resumeState) { x.Snapshot[len(x.Snapshot)/2] ^= 1 },
		"no transcripts":     func(x *resumeState) { x.Waiting = nil },
		"another transcript": func(x *resumeState) { x.Waiting[0].Bytes[40] ^= 1 },
	}
	for _, name := range longtest.Some(t, 5, slices.Sorted(maps.Keys(forgeries))) {
		x := must(readResume(sealed(good)))
		if len(x.Waiting) == 0 {
			t.Fatal("no build waits for its certificate there")
		}
		forgeries[name](x)
		r, err := Run(t.Context(), src, Options{Resume: &kept{sealed(wire.Encode(x))}})
		if err != nil || !r.Clean() {
			t.Errorf("%s: %v, %+v", name, err, r)
		}
	}
}
