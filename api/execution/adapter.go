// Package execution lets clients of the Remote Execution API v2, such as Bazel, build on a farm under one account and
// budget. It keeps the names under which earlier releases exported the REAPI front end.
//
// Deprecated: run gavel proxy, or give the client a token.
package execution

import (
	"context"
	"log/slog"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/remote"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Config configures a Server; see New.
type Config struct {
	Farm *api.Client // signs for the account that builds
	// Terms returns the terms with which an action is submitted: its pool, validators and prices.
	Terms   func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error)
	Total   escrow.Credits   // the most that all actions may cost together; 0 is no limit
	Until   time.Time        // when the order expires; zero is never
	LogKey  *seal.PrivateKey // opens the logs of the builds
	Shifts  bool             // the farm builds many short actions at once
	Early   bool             // clients get results before the verdict, where the farm allows it
	Direct  Direct           // unless nil, it gives direct answers; it needs Shifts
	Notes   *Notes           // may be nil
	Flags   string           // what gavel status needs to find a build of this account, with a space before it
	Pages   string           // the address of the farm's web pages; may be empty
	Log     *slog.Logger
	Near    Near // has no effect: all calls go to Farm
	Cramped bool // has no effect: the size of shifts follows the pool's slots
}

// Near is the interface of the blob store and the action cache of a coordinator in the same process.
type Near interface {
	cas.Opener
	repb.ActionCacheServer
}

// PreparedIn always returns nil. Its only use would be inside a call to the interface Near, and no server makes such
// calls.
func PreparedIn(context.Context, cas.Digest) *action.Action { return nil }

// Direct gets direct answers for one account: results that a single worker returns before the farm has built the
// action. It keeps a record of each answer until the farm has reached a verdict.
type Direct interface {
	pipeline.Direct
	Close(a *DirectAnswer, o Outcome) error
	Unconfirmed() []*DirectAnswer
}

// New returns a Remote Execution server. Close it after its gRPC server has stopped.
func New(ctx context.Context, c Config) (*Server, error) {
	order := pipeline.Order{Terms: c.Terms, Total: c.Total, Until: c.Until, LogKey: c.LogKey, Alone: !c.Shifts, Provisional: c.Early || c.Direct != nil}
	parts, err := remote.Parts(c.Farm, order, c.Log)
	if err != nil {
		return nil, err
	}
	if c.Direct != nil {
		parts.Direct, parts.Record = c.Direct, bothRecords{parts.Record, c.Direct}
	}
	return remote.Serve(ctx, c.Farm, parts, frontend.Session{Notes: c.Notes, Flags: c.Flags, Pages: c.Pages}, func(context.Context) build.ID { return build.ID{} })
}

// bothRecords is a pipeline.Record that delegates the record of direct answers to Config.Direct.
type bothRecords struct {
	pipeline.Record
	direct Direct
}

func (r bothRecords) Unconfirmed() []*DirectAnswer { return r.direct.Unconfirmed() }

func (r bothRecords) Close(a *DirectAnswer, o Outcome) error {
	if a.Build != (build.ID{}) {
		return r.Record.Close(a, o)
	}
	return r.direct.Close(a, o)
}

// RegisterEvents adds Bazel's Build Event Service to a gRPC server. admit must return an error for a call that does not
// come from the account to which n belongs.
func RegisterEvents(to *grpc.Server, n *Notes, admit func(context.Context) error) {
	frontend.RegisterEvents(to, func(ctx context.Context) (*frontend.Session, error) { return &frontend.Session{Notes: n}, admit(ctx) })
}
