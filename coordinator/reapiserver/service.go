// Package reapiserver serves the Remote Execution API at a coordinator. Each call builds under an order, which sets the
// account, pool and budget. The order comes from the call's token, or is the local order for a keyless call from this
// machine. Each order has its own pipeline in this process. The package opens no connections, and calls other
// coordinators only about claims and run times.
package reapiserver

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/actiontimes"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/service"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// unusedFor is how long an idle pipeline is kept after its last call.
const unusedFor = time.Hour

// Config holds the arguments of New.
type Config struct {
	Farm *service.Server
	Book *receivedresults.Book
	// Note records an answer for a Bazel invocation, as receivedresults.Server.NoteAnswer does. It is called only for calls that
	// name an invocation.
	Note    func(ctx context.Context, account build.ID, invocation string, a *gavelv1.InvocationAnswer) error
	Results actioncache.Config // New sets who calls, and under which order
	Local   *Local             // nil if the programs of this machine have no account
	Pages   string             // the address of the farm's web pages; may be empty
	Times   *actiontimes.Table // if nil, the run times of actions are kept in memory
	Log     *slog.Logger
}

// Service is the Remote Execution API of a coordinator.
type Service struct {
	Config
	// Cache is the farm's action cache.
	Cache   *actioncache.Server
	workers *receivedresults.Direct
	server  *frontend.Server
	arbiter *arbiter
	times   *actiontimes.Server

	mu      sync.Mutex // guards tenants and their times
	tenants map[build.ID]*tenant
}

// tenantConfig holds the order under which a caller builds, and the key that signs for it.
type tenantConfig struct {
	receivedresults.Order
	pipeline   pipeline.Order
	pool       string
	validators uint32
	key        api.Signer // signs its commands
	flags      string
}

// tenant is a running pipeline that serves Remote Execution requests, for all callers that build with the same account
// and settings (the same order).
type tenant struct {
	*pipeline.Pipeline
	notes *frontend.Notes
	flags string
	used  time.Time
}

// New returns a coordinator's Remote Execution API service.
func New(c Config) *Service {
	d := &Service{Config: c, workers: receivedresults.NewDirect(c.Farm, c.Book), arbiter: &arbiter{farm: c.Farm}, tenants: map[build.ID]*tenant{}}
	d.times = &actiontimes.Server{Farm: c.Farm, Table: cmp.Or(c.Times, new(actiontimes.Table))}
	c.Results.Caller, c.Results.Order, c.Results.Platforms = d.Caller, d.requiredAssurance, d.platforms
	c.Results.Client, c.Results.Valid = d.client, d.tokenValid
	c.Results.Teammate = func(account build.ID, rule string) (m raftfsm.Teammate) {
		d.Farm.FSM.Read(func(st *raftfsm.State) { m = st.Teammate(account, rule) })
		return m
	}
	c.Results.Priced = func(pool string) bool { return !d.arbiter.Private(pool) }
	d.Cache = actioncache.New(c.Results)
	d.server = frontend.New(d.session, func() { d.evict(func(*tenant) bool { return true }) })
	return d
}

// Register adds the services of execution, of the action cache and of build events.
func (d *Service) Register(to *grpc.Server) {
	d.server.Register(to)
	frontend.RegisterEvents(to, d.eventSession)
	repb.RegisterActionCacheServer(to, notedCache{d.Cache, d})
	gavelv1.RegisterDirectServer(to, d.workers)
	gavelv1.RegisterClaimsServer(to, d.arbiter)
	gavelv1.RegisterRunTimesServer(to, d.times)
	gavelv1.RegisterBuildsServer(to, builds{farm: d.Farm})
}

// Stream serves a ByteStream read of a command's live output. It returns false if the request is for any other
// resource.
func (d *Service) Stream(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error) {
	if !frontend.IsStdout(q.ResourceName) {
		return false, nil
	}
	return true, d.server.ReadStdout(q, to)
}

// Close ends all operations and pipelines. Call it after the gRPC server has stopped.
func (d *Service) Close() error {
	d.server.Close()
	return nil
}

// session identifies the caller, and returns the session with the caller's pipeline.
func (d *Service) session(ctx context.Context) (*frontend.Session, error) {
	c, err := d.identify(ctx)
	if err != nil {
		return nil, err
	}
	t, err := d.tenant(ctx, c.order)
	if err != nil {
		return nil, err
	}
	return &frontend.Session{
		ID: c.session, Owner: c.session == build.ID{}, Pipeline: t, User: c.user, Notes: t.notes, Flags: t.flags, Pages: d.Pages,
		Rename: func(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
			return d.Farm.RenameFor(ctx, c.reader(), q)
		},
	}, nil
}

// eventSession returns the session for a caller that sends Bazel's build events. If the caller's pipeline cannot start,
// the call still succeeds and its events are dropped.
func (d *Service) eventSession(ctx context.Context) (*frontend.Session, error) {
	c, err := d.identify(ctx)
	if err != nil {
		return nil, err
	}
	s := new(frontend.Session)
	if t, err := d.tenant(ctx, c.order); err == nil {
		s.Notes = t.notes
	}
	return s, nil
}

// tenant returns the pipeline that runs the Remote Execution requests of one order, and starts the pipeline if
// necessary. An order is the account and the settings with which the coordinator submits builds for a client.
func (d *Service) tenant(ctx context.Context, of source) (*tenant, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.tenants[of.id]; t != nil {
		t.used = time.Now()
		return t, nil
	}
	o, err := of.load()
	if err != nil {
		return nil, err
	}
	p, err := pipeline.New(ctx, d.pipelineConfig(o))
	if err != nil {
		return nil, err
	}
	notes := frontend.NewNotes(func(ctx context.Context, n *gavelv1.InvocationNotes) error {
		return d.Farm.TakeNotes(ctx, o.Account, n)
	})
	notes.Shared = func(context.Context) bool { return d.Farm.SharesLogs(o.Account, o.pool) }
	notes.Console = &buildevents.Key{Public: o.pipeline.LogKey.Public()}
	if o.ID != (build.ID{}) {
		notes.Console.Order = o.ID[:]
	}
	d.tenants[of.id] = &tenant{p, notes, o.flags, time.Now()}
	return d.tenants[of.id], nil
}

// evict closes the pipelines for which `over` returns true.
func (d *Service) evict(over func(*tenant) bool) {
	var closing []*tenant
	d.mu.Lock()
	for id, t := range d.tenants {
		if over(t) {
			closing = append(closing, t)
			delete(d.tenants, id)
		}
	}
	d.mu.Unlock()
	for _, t := range closing {
		t.Close()
		t.notes.Flush()
	}
}

// Run first resumes confirming the answers that an earlier process gave, without waiting for a client. It then closes
// unused pipelines periodically, until ctx ends.
func (d *Service) Run(ctx context.Context) {
	for _, o := range d.Book.Orphaned() {
		for d.Farm.CatchUp(ctx) != nil && retry.Pause(ctx, time.Second) { // it fails while the cluster starts
		}
		of, err := d.sourceOfOrphaned(o)
		if err == nil {
			_, err = d.tenant(ctx, of)
		}
		if err != nil && ctx.Err() == nil {
			d.Log.Error("the answers from before the start are not confirmed", "why", err)
			record := d.Book.Of(o, d.Farm.FSM)
			for _, g := range record.Unconfirmed() {
				_ = record.Close(g, pipeline.Outcome{}) // gavel confirm names it, now or after the next start
			}
		}
	}
	for retry.Pause(ctx, unusedFor/10) {
		d.evict(func(t *tenant) bool { return time.Since(t.used) > unusedFor && t.Idle() })
	}
}
