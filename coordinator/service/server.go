package service

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/blake3names"
	"gavel/coordinator/bazelruns"
	"gavel/coordinator/ciruns"
	"gavel/coordinator/citokens"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmclock"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/images"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/members"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/workerlosses"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Consensus proposes commands to the Raft cluster. consensus.Node implements it.
type Consensus interface {
	Propose(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error)
	ProposeHere(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error)
	Status() consensus.Status
}

// Duties answers the requests of other coordinators. farmtasks.Duties implements it.
type Duties interface {
	// TakePartial stores a peer's partial beacon signature.
	TakePartial(from build.ID, demand raftfsm.Demand, p beacon.Partial) error
	// VouchMismatch checks an opening against its commitment. If the two do not match, it signs a statement of
	// the mismatch.
	VouchMismatch(ctx context.Context, buildID, assignment build.ID) ([]byte, error)
	// VouchStored checks that an attempt's outputs are stored, and signs a statement that says so.
	VouchStored(ctx context.Context, buildID, assignment build.ID) ([]byte, error)
	// CollectStored collects VouchStored signatures from the threshold number of coordinators, and proposes them
	// to Raft.
	CollectStored(ctx context.Context, buildID, assignment build.ID) error
}

// Archive stores settled builds that have left the farm state.
type Archive interface {
	// Get returns a build, or an error wrapping farmtasks.ErrNotArchived.
	Get(id build.ID) (*build.Build, error)
	// NextTry returns the build that has the key build.TryKey, or zero.
	NextTry(try build.ID) (build.ID, error)
}

// Evidence is this node's transparency log. logpublisher.Publisher implements it.
type Evidence interface {
	// Lookup returns the log's data about a build, or nil if no published checkpoint covers
	// the build.
	Lookup(id build.ID) (*logpublisher.Logged, error)
	// Cosign signs a checkpoint that is consistent with this node's log.
	Cosign(ctx context.Context, checkpoint []byte) (line []byte, err error)
	// ReadFile reads a file of the log, or returns an error wrapping fs.ErrNotExist.
	ReadFile(path string, limit int64) ([]byte, error)
	// LoggedBuilds lists the builds in a range of log items.
	LoggedBuilds(from, to uint64) ([]logpublisher.LoggedBuild, error)
}

// Config configures a Server.
type Config struct {
	Name      string // this coordinator's name
	Address   string // HOST:PORT at which others reach this coordinator
	Signer    api.Signer
	RemoteKey bool // each signature is a call to a KMS
	FSM       *raftfsm.FSM
	Clock     *farmclock.Clock // may be nil
	Consensus Consensus
	Duties    Duties
	Archive   Archive
	Members   *members.Set                             // nil if there are no peers to call
	Seats     func() []consensus.Seat                  // Raft's configuration; may be nil
	Changing  func() string                            // describes the step that a membership change waits for; may be nil
	Behind    func() bool                              // see NodeStatus.StoreBehind; may be nil
	Warnings  []string                                 // see NodeStatus
	Expiring  func() []string                          // more warnings, which change with time; may be nil
	Faults    func() (all []string, stateDiffers bool) // see NodeStatus; may be nil
	Blobs     *Blobs
	Names     *blake3names.Table // maps the BLAKE3 names of blobs
	Hits      *ciruns.Hits       // the cache hits of CI jobs; may be nil
	Purposes  *ciruns.Purposes   // what builds are for; may be nil
	Evidence  Evidence
	States    *monthstate.Keeper // may be nil
	LogURL    string             // where the log is published; empty if the log is not published
	PublicLog bool               // the admin has published the log; see LogIsPublic
	Logs      *Logs
	Stores    StoreHealth // nil if the stores are not monitored
	Early     bool        // whether private pools give results before the verdict
	Direct    bool        // whether workers of private pools also give direct answers
	Log       *slog.Logger

	Bazel     *bazelruns.Store   // if nil, invocations are kept in memory
	Standings *workerlosses.Book // if nil, workers are told of no losses

	// Reuse is called before a build's result answers a submission, and may return ErrRefuted. It may be nil.
	Reuse func(ctx context.Context, account build.ID, b *build.Build) error

	Certificate func() *tls.Certificate // returns the certificate that Bazel sees; may be nil

	PublicAddress string // HOST:PORT of a load balancer in front of all coordinators; may be empty
	PublicPages   string // scheme and host of the pages behind that load balancer; may be empty
}

// Server implements the Farm and Node services. It is safe for concurrent use.
type Server struct {
	gavelv1.UnimplementedFarmServer
	Config
	Runs      ciruns.Runs // the verified claims of CI jobs' tokens
	id        build.ID    // this coordinator's id
	cluster   build.ID
	pending   *callLimiter // calls that wait for Raft or for disks
	streams   *callLimiter
	greetings *greetings    // nil if the key is in a file
	checks    chan struct{} // bounds how many submissions are checked at once
	issuers   *citokens.Checker
	connected *connections
	demand    demand
	finding   sync.Once // creates finder
	finder    *images.Finder
	now       func() time.Time

	newcomers    newcomers
	caughtUpTerm atomic.Uint64 // the last Raft term in which FollowLeader has proposed an entry
}

// New returns a coordinator's Server with the given configuration.
func New(c Config) *Server {
	if c.Standings == nil {
		c.Standings = new(workerlosses.Book)
	}
	s := &Server{
		Config: c, id: build.AccountID(c.Signer.PublicPKIX()), now: time.Now, checks: make(chan struct{}, submissions), issuers: new(citokens.Checker),
		pending: newCallLimiter("calls", maxPending, maxPendingAll), streams: newCallLimiter("streams", maxStreams, maxStreamsAll),
		connected: newConnections(), demand: demand{reports: map[build.ID]map[uint64]report{}},
	}
	if c.Blobs != nil {
		s.Runs.Kept = c.Blobs.store.Kept
	}
	if c.Bazel == nil {
		s.Bazel = bazelruns.Open(bazelruns.Config{})
	}
	if c.RemoteKey {
		s.greetings = new(greetings)
	}
	c.FSM.Read(func(st *raftfsm.State) { s.cluster = st.Cluster() })
	return s
}

// Register registers the gRPC services of this package.
func (s *Server) Register(g grpc.ServiceRegistrar) {
	gavelv1.RegisterHistoryServer(g, history{Server: s})
	gavelv1.RegisterFarmServer(g, s)
	gavelv1.RegisterDemandServer(g, demandServer{server: s})
	gavelv1.RegisterBooksServer(g, booksServer{Server: s})
	gavelv1.RegisterInvocationsServer(g, invocations{Server: s})
	gavelv1.RegisterJobsServer(g, &jobs{Server: s})
	gavelv1.RegisterRegistriesServer(g, registries{server: s})
	gavelv1.RegisterTokensServer(g, tokenService{server: s})
	gavelv1.RegisterNodeServer(g, &node{Server: s})
}

// Caller returns the account that is calling the Farm service or the blob store. The call's token
// identifies the account. A private farm refuses a stranger, unless the method is open to strangers. A stream
// ends when the key or the account loses this access.
func (s *Server) Caller(ctx context.Context) ([32]byte, error) {
	key, err := s.CallerKey(ctx)
	if err != nil {
		return key, err
	}
	account, err := revokedstreams.RequireKey(ctx, key, s.AccountOf)
	if err != nil {
		return account, err
	}
	refusal := s.admitToMethod(ctx, account)
	if refusal == nil {
		return account, nil
	}
	// The coordinator has caught up meanwhile, and may have learned that the key has replaced a member's.
	if owner, err := s.AccountOf(key); err == nil && owner != account {
		return owner, s.admitToMethod(ctx, owner)
	}
	return account, refusal
}

// AccountOf returns the account to which a key belongs. key is the key's AccountID. It does not check
// whether the account is admitted.
func (s *Server) AccountOf(key [32]byte) ([32]byte, error) { return accountOf(s.FSM, key) }

// Known reports whether the given account exists in the farm.
func (s *Server) Known(account build.ID) (known bool) {
	s.FSM.Read(func(st *raftfsm.State) { _, known = st.Account(account) })
	return known
}

// id32 reads a 32-byte id from a message.
func id32(what string, raw []byte) (build.ID, error) {
	if len(raw) != 32 {
		return build.ID{}, status.Errorf(codes.InvalidArgument, "the %s id has %d bytes, want 32", what, len(raw))
	}
	return build.ID(raw), nil
}

// Find returns a copy of a build, wherever the build is stored; see find.
func (s *Server) Find(ctx context.Context, id build.ID) (*build.Build, error) { return s.find(ctx, id) }

// find returns a copy of a build from the state, this node's archive or log, or a peer's archive. It waits briefly
// for an unknown build, because this node may be behind. It returns NotFound only after this node has applied all
// entries committed before the call.
func (s *Server) find(ctx context.Context, id build.ID) (*build.Build, error) {
	timeout := time.NewTimer(appearTimeout)
	defer timeout.Stop()
	for {
		changed := s.FSM.Changed()
		if b, err := s.FindHere(ctx, id); b != nil || err != nil {
			return b, err
		}
		select {
		case <-changed:
			continue
		case <-timeout.C:
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		break
	}
	if b := s.askArchives(ctx, id); b != nil {
		return b, nil
	}
	if err := s.CatchUp(ctx); err != nil {
		return nil, status.Errorf(codes.Aborted, "build %s is not known here, and this coordinator may be behind: %v", shortid.Of(id), status.Convert(err).Message())
	}
	if b, err := s.FindHere(ctx, id); b != nil || err != nil {
		return b, err
	}
	if b := s.askArchives(ctx, id); b != nil { // ask again, because a peer may not have answered the first time
		return b, nil
	}
	return nil, status.Errorf(codes.NotFound, "there is no build %x in this farm", id[:])
}

func (s *Server) askArchives(ctx context.Context, id build.ID) *build.Build {
	for _, p := range s.peers() {
		if b := s.askArchive(ctx, p, id); b != nil {
			return b
		}
	}
	return nil
}

// FindHere is like Find, but does not wait and does not ask other coordinators.
// It returns nil if this coordinator lacks the build.
func (s *Server) FindHere(ctx context.Context, id build.ID) (found *build.Build, err error) {
	s.FSM.Read(func(st *raftfsm.State) {
		if b, ok := st.Build(id); ok {
			found = b.Clone()
		}
	})
	if found != nil {
		return found, nil
	}
	found, err = s.Archive.Get(id)
	if errors.Is(err, farmtasks.ErrNotArchived) {
		return s.findLogged(ctx, id), nil
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "reading the archive: %v", err)
	}
	return found, nil
}
