package worker

import (
	"context"
	"testing"

	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// filling is a runner whose commands use half of their room for inline files.
type filling struct{ sandbox.Runner }

func (filling) Run(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
	return sandbox.Result{Inline: []sandbox.InlineFile{{Content: make([]byte, (s.InlineBytes+1)/2)}}}, nil
}

func TestAJobHoldsALimitedSizeInMemory(t *testing.T) {
	for direct, want := range map[bool]int{false: inlineBytes, true: inlineAnswerBytes} {
		r, held := newInliningRunner(filling{}, &Job{Direct: direct}, contents{}), 0
		for range build.MaxRows {
			res, err := r.Run(t.Context(), sandbox.Spec{})
			if err != nil {
				t.Fatal(err)
			}
			held += len(res.Inline[0].Content)
		}
		if held != want {
			t.Errorf("direct is %v: the commands hold %d bytes, want %d", direct, held, want)
		}
	}
}
