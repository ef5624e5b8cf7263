package engine

import (
	"context"
	"errors"
	"fmt"

	"gavel/api/action"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/sandbox"
)

// Reader reads a small blob and checks its digest.
type Reader = storedaction.Reader

// FetchAction reads an action and its command. The error wraps ErrUnfit if the action
// itself is at fault.
func FetchAction(ctx context.Context, from Reader, digest cas.Digest) (*action.Action, error) {
	a, err := storedaction.Action(ctx, from, digest)
	return a, markUnfit(err)
}

// markUnfit wraps err in ErrUnfit if it says that a stored action was refused. It returns other errors unchanged.
func markUnfit(err error) error {
	if errors.Is(err, storedaction.ErrRefused) {
		return fmt.Errorf("%w: %w", ErrUnfit, err)
	}
	return err
}

// Spec returns the sandbox.Spec of an action.
func Spec(a *action.Action, inputDir, outputDir string) sandbox.Spec {
	env := make([]string, 0, len(a.Env))
	for _, v := range a.Env {
		env = append(env, v.Name+"="+v.Value)
	}
	s := sandbox.Spec{
		Root: a.Root, Argv: a.Argv, Env: env, WorkDir: a.WorkDir, InputDir: inputDir, OutputDir: outputDir,
		Outputs: a.Declared(), Reports: a.Reports, Test: a.Test, OnDisk: a.OnDisk, Anew: a.Anew, SourceDateEpoch: action.SourceDateEpoch, InputEpoch: a.InputEpoch(),
		Limits: sandbox.Limits{
			TimeMillis: a.TimeoutMillis, MemoryBytes: a.Limits.MemoryBytes, CPUMillis: a.Limits.CPUMillis,
			Pids: a.Limits.Pids, DiskBytes: a.Limits.DiskBytes,
		},
	}
	if a.Annexed {
		s.Optional, s.Wide, s.OutputsAtRoot, s.Grace = len(a.Reports) == 0, true, a.OutputsAtRoot, sideoutputs.Grace
	}
	return s
}
