package worker

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Farm accepts a worker's commands and reports the worker's duties. Each call tries the
// coordinators in turn until one answers or the call times out.
type Farm interface {
	// Do signs and sends a command; see api.Client.Do for the errors.
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	// Work yields the full list of this worker's duties, at once and after every change.
	Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error]
	// AppendLog adds encrypted chunks to a log; `first` is the number of the first one. It returns how many
	// chunks the farm then holds. The farm ignores chunks that it already has.
	AppendLog(ctx context.Context, build, assignment [32]byte, first uint64, chunks [][]byte) (uint64, error)
	// Deliver reports that the outputs of an assignment are uploaded. It returns when the coordinators
	// have found the outputs in the store.
	Deliver(ctx context.Context, build, assignment [32]byte) error
	// Rules returns the market rules that apply to new builds.
	Rules(ctx context.Context) (build.Rules, error)
}

// farmClient implements Farm with an api.Client.
type farmClient struct{ *api.Client }

// Deliver implements Farm.
func (f farmClient) Deliver(ctx context.Context, build, assignment [32]byte) error {
	r, err := f.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: build[:], Lease: assignment[:]})
	if err != nil {
		return fmt.Errorf("delivering the outputs of build %x: %w", build[:6], err)
	}
	if !r.Stored {
		return fmt.Errorf("delivering the outputs of build %x: too few coordinators found them in the store", build[:6])
	}
	return nil
}

// Rules implements Farm.
func (f farmClient) Rules(ctx context.Context) (build.Rules, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return 0, err
	}
	return build.Rules(info.Rules), nil
}

// stakeShort reports whether a command was refused because the free stake is too small. The farm
// may accept the command once other bonds are returned.
func stakeShort(err error) bool {
	var r *api.RefusedError
	return errors.As(err, &r) && r.Code == build.CodeStakeShort
}

// refused reports whether the farm refused a command permanently, so that sending it again
// is useless.
func refused(err error) bool {
	var r *api.RefusedError
	if !errors.As(err, &r) {
		return false
	}
	switch r.Code {
	case build.CodeBusy, build.CodeNotReady:
		return false
	}
	return true
}
