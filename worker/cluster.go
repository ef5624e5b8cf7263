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

// Farm takes a worker's commands and reports what the farm asks of it. Each call tries the
// coordinators in turn until one answers or the call's own time limit is over.
type Farm interface {
	// Do signs and sends a command; see api.Client.Do for the errors.
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	// Work yields the full list of what is asked of this worker, at once and after every
	// change.
	Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error]
	// AppendLog adds sealed chunks to a log; first is the number of the first one. It
	// returns how many chunks the farm then holds. Chunks that the farm has already are
	// ignored.
	AppendLog(ctx context.Context, build, assignment [32]byte, first uint64, chunks [][]byte) (uint64, error)
	// Deliver reports that the outputs of an assignment are uploaded. It returns when the
	// coordinators have found them.
	Deliver(ctx context.Context, build, assignment [32]byte) error
	// Rules returns the rules of the market under which builds are submitted now.
	Rules(ctx context.Context) (build.Rules, error)
}

// farmClient is the cluster behind an api.Client.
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

// stakeShort reports whether a command was refused because the free stake is too small. The
// farm may accept it once other bonds are returned.
func stakeShort(err error) bool {
	var r *api.RefusedError
	return errors.As(err, &r) && r.Code == build.CodeStakeShort
}

// refused reports whether the farm refused a command for good, so that sending it again is
// useless.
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
