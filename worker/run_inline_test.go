package worker

import (
	"context"
	"testing"

	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// filling is a runner whose commands use all their room for inline files.
type filling struct{ sandbox.Runner }

func (filling) Run(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
	return sandbox.Result{Inline: []sandbox.InlineFile{{Content: make([]byte, s.InlineBytes)}}}, nil
}

func TestAShiftHoldsALimitedSizeInMemory(t *testing.T) {
	r, held := &inliningRunner{Runner: filling{}, small: contents{}}, 0
	for range build.MaxRows {
		res, err := r.Run(t.Context(), sandbox.Spec{})
		if err != nil {
			t.Fatal(err)
		}
		held += len(res.Inline[0].Content)
	}
	if held != inlineShiftBytes {
		t.Errorf("the rows hold %d bytes, want %d", held, inlineShiftBytes)
	}
}
