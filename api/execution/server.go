package execution

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Config is what New needs.
type Config struct {
	// Farm signs for the account that builds.
	Farm *api.Client
	// Near may be nil.
	Near Near
	// Terms returns what an action is submitted under: pool, validators and prices. Its digest and
	// the size of its inputs are filled in later.
	Terms func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error)
	// Total is the most that all actions may cost together; 0 is no limit.
	Total escrow.Credits
	// LogKey opens the logs of the builds.
	LogKey *seal.PrivateKey
	// Flags are what gavel status needs to find a build of this account, with a space before them.
	Flags string
	// Shifts lets the farm build many short actions at once. That is for pools without prices.
	Shifts bool
	// Cramped says that all nodes of the farm share so few processors that one shift keeps them busy.
	Cramped bool
	// Early gives clients a result as soon as its builder has committed to it, where the farm allows
	// it. Others build it again meanwhile.
	Early bool
	// Direct, unless nil, gives clients results of short actions before the farm has heard of them. It needs
	// Shifts.
	Direct Direct
	// Until is when the order expires; zero is never.
	Until time.Time
	// Notes takes what became of each action; it may be nil.
	Notes *Notes
	// Pages is the address of the farm's web pages, for links; it may be empty.
	Pages string
	Log   *slog.Logger
}

// Server implements the services Execution and Operations for one account.
type Server struct {
	repb.UnimplementedExecutionServer
	longrunningpb.UnimplementedOperationsServer
	config Config
	store  *client.Client
	cache  repb.ActionCacheClient
	dirs   *directories
	queue  *queue
	purse  *purse
	shifts *gatherer
	order  assurance.Order // for the action cache
	since  int64           // farm time in milliseconds when it was made
	ctx    context.Context // of all operations
	stop   context.CancelFunc

	listing chan struct{}         // full while somebody uses running
	running map[build.ID][32]byte // builds of earlier processes that still run, by action; nil until asked for

	mu    sync.Mutex // guards what follows
	jobs  map[jobKey]*job
	ended ended
	paid  map[[32]byte]bool // builds whose cost is counted
	// refuted are files that a client was given early and that did not hold, with their builds.
	refuted map[cas.Digest][32]byte
	work    sync.WaitGroup
	// unconfirmed counts the direct answers that the farm has not decided about.
	unconfirmed atomic.Int64
}

// New makes a server. Close it when its gRPC server has stopped.
func New(ctx context.Context, c Config) (*Server, error) {
	info, err := c.Farm.Info(ctx)
	if err != nil {
		return nil, err
	}
	store, err := client.New([]grpc.ClientConnInterface{c.Farm.CASConn()}, client.Options{})
	if err != nil {
		return nil, err
	}
	s := &Server{
		config: c, store: store, cache: repb.NewActionCacheClient(c.Farm.CASConn()), dirs: &directories{store: store},
		queue: newQueue(seats), purse: newPurse(c.Total), since: info.FarmMillis, jobs: map[jobKey]*job{}, paid: map[[32]byte]bool{}, listing: make(chan struct{}, 1),
	}
	s.order = assurance.Order{Validators: 1} // if there are no terms, nothing is built either
	if t, err := c.Terms(info, &action.Action{Root: build.PlatformHost, TimeoutMillis: action.ForeignTimeout}); err == nil {
		s.order = t.Order()
	}
	s.shifts = &gatherer{server: s}
	s.ctx, s.stop = context.WithCancel(context.Background())
	if c.Direct != nil {
		for _, a := range c.Direct.Unconfirmed() {
			s.work.Go(func() { s.resume(a) })
		}
	}
	return s, nil
}

// Register adds both services to a gRPC server.
func (s *Server) Register(to *grpc.Server) {
	repb.RegisterExecutionServer(to, s)
	longrunningpb.RegisterOperationsServer(to, s)
}

// Close ends all operations. The farm goes on with their builds.
func (s *Server) Close() {
	s.stop()
	s.work.Wait()
	s.config.Notes.Flush()
}
