// Package direct keeps the exported Go names that earlier releases had for direct answers. It forwards all calls to the
// coordinator's internal packages.
//
// Deprecated: a coordinator gives direct answers by its setting local_direct.
package direct

import (
	"context"

	"google.golang.org/grpc"

	"gavel/api/action"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/internal/answers"
	"gavel/coordinator/internal/direct"
	"gavel/coordinator/service"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// Desk implements the gRPC service Direct, through which idle workers run short actions at once, before the farm
// records a build.
type Desk struct {
	gavelv1.UnimplementedDirectServer
	farm    *service.Server
	book    *Book
	workers *direct.Workers
}

// NewDesk returns a coordinator's Direct service. book records the answers, and may be nil if the farm gives no direct
// answers.
func NewDesk(farm *service.Server, book *Book) *Desk {
	return &Desk{farm: farm, book: book, workers: direct.New(farm, book)}
}

// Serve implements gavelv1.DirectServer.
func (d *Desk) Serve(stream grpc.BidiStreamingServer[gavelv1.DirectAnswer, gavelv1.DirectCall]) error {
	return d.workers.Serve(stream)
}

// Fallen implements gavelv1.DirectServer.
func (d *Desk) Fallen(ctx context.Context, in *gavelv1.FallenRequest) (*gavelv1.FallenAnswers, error) {
	return d.workers.Fallen(ctx, in)
}

// FallenHere implements gavelv1.DirectServer.
func (d *Desk) FallenHere(ctx context.Context, in *gavelv1.FallenRequest) (*gavelv1.FallenAnswers, error) {
	return d.workers.FallenHere(ctx, in)
}

// Owes reports whether an earlier process of this coordinator gave answers that still wait for the farm's verdict.
func (d *Desk) Owes() bool { return d.book != nil && len(d.book.Orphaned()) > 0 }

// For returns the source of direct answers for an account that builds in a pool. It returns nil if d was created
// without a Book.
func (d *Desk) For(account build.ID, pool string) execution.Direct {
	if d.book == nil {
		return nil
	}
	return recorded{d.workers.For(account, pool, 1), d.book.Of(answers.Order{Account: account}, d.farm.FSM)}
}

type recorded struct {
	pipeline.Direct
	pipeline.Record
}

// Ask implements execution.Direct.
func (r recorded) Ask(ctx context.Context, a *action.Action, client cas.Digest) (*execution.DirectAnswer, error) {
	g, err := r.Direct.Ask(ctx, a, client)
	if err != nil {
		return nil, err
	}
	return g, r.Open(ctx, g)
}
