// Package proxyserver runs an order's action pipeline outside the coordinators, as gavel proxy does. All its calls are
// signed with the account's key. It writes no file.
package proxyserver

import (
	"bytes"
	"context"
	"io"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// Parts returns a pipeline.Config for the order o, whose parts reach the farm through c.
func Parts(c *api.Client, o pipeline.Order, log *slog.Logger) (pipeline.Config, error) {
	blobs, err := client.New([]grpc.ClientConnInterface{c.BlobConn()}, client.Options{})
	a, memory := account{c}, frontend.NewMemory()
	return pipeline.Config{
		Order: o, Farm: &farm{Client: c, memory: memory, opening: make(chan struct{}, 1)}, Store: store{blobs, newImages(c), memory},
		Cache: a, Claims: a, Far: true, Record: a, Note: a.note, OwnKey: true, Recent: a.recent, Workers: a.workers, Demand: a.demand, Log: log,
		RunTimes: runTimes{gavelv1.NewRunTimesClient(c.CASConn())},
	}, err
}

// Serve creates a pipeline that executes actions, and a Remote Execution API server for it. The argument `all` is the
// template for each caller's session. The callback `user` returns the caller's id, which is stored in that session. The
// zero id means the owner of the account's key.
func Serve(ctx context.Context, c *api.Client, parts pipeline.Config, all frontend.Session, user func(context.Context) build.ID) (*frontend.Server, error) {
	p, err := pipeline.New(ctx, parts)
	if err != nil {
		return nil, err
	}
	all.Pipeline = p
	all.Rename = func(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
		return c.Farm().Rename(ctx, q)
	}
	admit := func(ctx context.Context) (*frontend.Session, error) {
		own := all
		own.ID = user(ctx)
		own.Owner = own.ID == build.ID{}
		return &own, nil
	}
	s := frontend.New(admit, func() { p.Close(); all.Notes.Flush() })
	if own, ok := parts.Store.(store); ok {
		own.memory.Serves(s)
	}
	return s, nil
}

// store implements pipeline.Store. Missing always asks the farm.
type store struct {
	*client.Client
	images
	memory *frontend.Memory
}

func (s store) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	return s.memory.Before(s.Client).Fetch(ctx, ds, sink)
}

func (s store) Tree(root cas.Digest) cas.Fetcher { return s.memory.Before(s.Client.Tree(root)) }

func (s store) PutAll(ctx context.Context, blobs map[cas.Digest][]byte) error {
	var all []cas.Blob
	for d, raw := range blobs {
		all = append(all, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	return s.Upload(ctx, all, func(d cas.Digest) { s.memory.Offer(blobs[d]) }) // a client reads the Tree of an output directory next
}

// account implements pipeline.Cache, pipeline.Claims and pipeline.Record with calls to the farm. For pipeline.Record,
// the coordinators store which builds gave the account a result before the verdict. The command gavel confirm then
// checks those builds itself.
type account struct{ farm *api.Client }

func (c account) Lookup(ctx context.Context, a pipeline.Action, o assurance.Order) (*repb.ActionResult, error) {
	return c.lookup(ctx, a, o)
}

func (c account) lookup(ctx context.Context, a pipeline.Action, o assurance.Order, opts ...grpc.CallOption) (*repb.ActionResult, error) {
	q := &repb.GetActionResultRequest{InstanceName: a.Instance, ActionDigest: a.Name.Proto()}
	return repb.NewActionCacheClient(c.farm.CASConn()).GetActionResult(assurancepb.WithOrder(assurancepb.AsExecute(ctx, a.Blake3), o), q, opts...)
}

func (c account) Keep(ctx context.Context, a pipeline.Action, r *repb.ActionResult) error {
	q := &repb.UpdateActionResultRequest{InstanceName: a.Instance, ActionDigest: a.Name.Proto(), ActionResult: r}
	_, err := repb.NewActionCacheClient(c.farm.CASConn()).UpdateActionResult(assurancepb.AsExecute(ctx, a.Blake3), q)
	return err
}

func (c account) Open(ctx context.Context, g *pipeline.Given) error {
	if g.Build == (build.ID{}) { // whoever gave the direct answer has recorded it
		return nil
	}
	return c.farm.Record(ctx, g.Build[:], true)
}

func (c account) note(ctx context.Context, invocation string, a *gavelv1.InvocationAnswer) error {
	_, err := gavelv1.NewAnswersClient(c.farm.CASConn()).Note(ctx, &gavelv1.NoteAnswerRequest{Invocation: invocation, Answer: a})
	return err
}

func (c account) Withhold(ctx context.Context, of build.ID) error {
	return c.farm.Record(ctx, of[:], false)
}
func (account) Close(*pipeline.Given, pipeline.Outcome) error { return nil }
func (account) Unconfirmed() []*pipeline.Given                { return nil }

// recent lists the account's newest builds.
func (c account) recent(ctx context.Context) ([]*gavelv1.Build, error) {
	list, err := gavelv1.NewBuildsClient(c.farm.CASConn()).Recent(ctx, &gavelv1.RecentRequest{})
	return list.GetBuilds(), err
}

func (c account) demand(ctx context.Context, r *gavelv1.DemandReport) error {
	_, err := gavelv1.NewDemandClient(c.farm.CASConn()).Report(ctx, r)
	return err
}

func (c account) workers(ctx context.Context) ([]*gavelv1.Worker, error) {
	list, err := c.farm.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	return list.GetWorkers(), err
}

// runTimes implements pipeline.RunTimes.
type runTimes struct{ farm gavelv1.RunTimesClient }

func (r runTimes) Recall(ctx context.Context) ([]*gavelv1.RunTime, error) {
	list, err := r.farm.Recall(ctx, &gavelv1.RecallRunTimesRequest{})
	return list.GetTimes(), err
}

func (r runTimes) Report(ctx context.Context, times []*gavelv1.RunTime) error {
	_, err := r.farm.Report(ctx, &gavelv1.RunTimeList{Times: times})
	return err
}
