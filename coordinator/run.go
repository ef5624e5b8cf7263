package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"gavel/api"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas/grpctuning"
	"gavel/cas/server"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmclock"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/lineageindex"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/provenancesigner"
	"gavel/coordinator/reapiserver"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/rerunreasons"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/selfcheck"
	"gavel/coordinator/service"
	"gavel/coordinator/storage"
	"gavel/coordinator/webui"
	"gavel/coordinator/workerlosses"
	"gavel/internal/base/shortid"
	"gavel/internal/base/uptimehistory"
	"gavel/internal/node/daemon"
	"gavel/internal/node/localuser"
	"gavel/internal/proof/monthstate"
	"gavel/internal/reapi/frontend"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// Run starts a node and runs until ctx ends or the admin removes the node. Run then closes everything
// and returns nil. If the node cannot start or continue, Run returns the reason.
// `in` replaces the network and the disk; its zero value stands for this machine.
func Run(ctx context.Context, c Config, in Surroundings) error {
	if err := c.validate(); err != nil {
		return fmt.Errorf("starting coordinator: %w", err)
	}
	return runWithRepairs(ctx, c, in.orMachine())
}

// runOnce starts a node, runs it and stops it.
func runOnce(ctx context.Context, c Config, in Surroundings, found *findings) error {
	n, err := start(ctx, c, in, found)
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) { // as during a conversion, which goes on at the next start
		return nil
	}
	if err != nil {
		return fmt.Errorf("starting coordinator %s: %w", c.Name, err)
	}
	n.log.Info("serving", "address", n.listener.Addr().String(), "cluster", shortid.Of(n.cluster))
	n.progress.Set(daemon.Waiting, "it has started")
	n.startLoop(n.watchReadiness)
	select {
	case <-ctx.Done():
		if n.members.raft.Load().Resign() {
			n.log.Info("another coordinator has taken the lead")
		}
	case err = <-n.failed:
		if errors.Is(err, ErrRemoved) && n.catchUp.reached.Load() {
			n.log.Warn(err.Error())
			return n.stop()
		}
		if errors.Is(err, selfcheck.ErrOdd) {
			n.found.damaged.Add(n.members.raft.Load().Damages())
			err = errors.Join(err, n.markStateWrong(err))
		}
		err = fmt.Errorf("coordinator %s: %w", c.Name, err)
	}
	n.log.Info("stopping")
	return errors.Join(err, n.stop())
}

// node is a running coordinator. Its closers run in reverse order when it stops.
type node struct {
	config     Config
	in         Surroundings
	cluster    build.ID
	log        *slog.Logger
	listener   net.Listener
	encryption *encryption
	grpcMux    *farmtls.Door
	service    *service.Server
	answers    *receivedresults.Server
	lineage    *lineageindex.Server
	provenance *provenancesigner.Server
	window     atomic.Pointer[webui.Window] // nil while the node starts
	uptime     *uptimehistory.Clock
	links      *peers
	stores     *stores
	bucketUse  *storage.Use // nil unless the blobs are in S3
	members    *membership
	archive    *farmtasks.Archive
	evidence   *logpublisher.Publisher
	fsm        *raftfsm.FSM
	clock      farmclock.Clock
	outage     *farmclock.Outage
	health     *health.Server
	catchUp    catchUp
	vitals     atomic.Pointer[selfcheck.Monitor] // nil while the node starts
	hashes     selfcheck.Hashes
	callers    callerConns
	scrubber   scrubber
	found      *findings
	losses     losses
	starting   startProgress
	admission  []grpc.ServerOption
	odd        bool // the node discarded a wrong state at this start
	copies     []copyTask
	progress   *daemon.Progress
	metrics    *metrics
	failed     chan error // receives the error that stops the node
	closers    []func() error

	// currentRetention updates stores.retained to the farm's current retention periods. Call it before deleting anything
	// because of its age.
	currentRetention func(context.Context) error

	standings   *workerlosses.Book
	states      *monthstate.Keeper
	clusterKeys []*keys.Signer // the current key, followed by the next key if one is configured

	sharesFault atomic.Bool // watchReadiness sets it, and ready reads it
}

func (n *node) onStop(f func() error) { n.closers = append(n.closers, f) }

// stop closes everything in reverse order and returns the joined errors.
func (n *node) stop() error {
	var errs []error
	for _, closer := range slices.Backward(n.closers) {
		errs = append(errs, closer())
	}
	return errors.Join(errs...)
}

// commandKey adapts a signing key to api.Signer.
type commandKey struct{ *keys.Signer }

// PublicPKIX implements api.Signer.
func (k commandKey) PublicPKIX() []byte { return k.Public }

// start starts a node. On failure, it stops the parts that were already started.
func start(ctx context.Context, c Config, in Surroundings, found *findings) (_ *node, err error) {
	n := &node{config: c, in: in, found: found, progress: daemon.NewProgress(c.Host), metrics: newMetrics(&c, in.Called), failed: make(chan error, 2)}
	n.clock.Led = func() bool {
		raft := n.catchUp.raft.Load()
		return raft != nil && raft.LeaderName() != ""
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.stop())
		}
	}()
	if err := c.checkFormat(); err != nil {
		return nil, err
	}
	for _, r := range c.reserves() {
		r.Release()
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the node's directory: %w", err)
	}
	file, log, err := c.log().Open(c.Host.Reopen)
	if err != nil {
		return nil, err
	}
	n.onStop(file.Close)
	n.log = log.With("node", c.Name)
	n.outage = farmclock.NewOutage(n.log)
	defer n.reportStart()()
	g, err := LoadGenesis(c.Genesis)
	if err != nil {
		return nil, err
	}
	n.cluster, n.admission = g.Digest(), ownerOnlyOptions(g)
	signer, err := keys.Load(ctx, c.Key)
	if err != nil {
		return nil, fmt.Errorf("loading the signing key: %w", err)
	}
	if n.fsm, err = raftfsm.New(g); err != nil {
		return nil, err
	}
	if n.listener, err = in.Listen(firstOf(c.Listen, c.self().Address)); err != nil {
		return nil, fmt.Errorf("listening for gRPC: %w; is another farm running on this port?", err)
	}
	n.onStop(func() error { return ignoreClosed(n.listener.Close()) })
	if n.encryption, err = newEncryption(&c, g, commandKey{signer}, n.log); err != nil {
		return nil, err
	}
	links := newPeers(&c, g, commandKey{signer}, n.encryption, in.dialOption())
	n.links = links
	n.onStop(links.Close)
	if err := n.ownStores(build.MemberIndex(g.Coordinators, signer.ID) < 0); err != nil {
		return nil, err
	}
	if err := n.openMembership(g, signer); err != nil {
		return nil, err
	}
	if err := n.discardState(); err != nil {
		return nil, err
	}
	files, err := n.openStores(ctx, signer.ID)
	if err != nil {
		return nil, err
	}
	n.onStop(n.uptime.Start())
	if err := n.checkFiles(ctx); err != nil {
		return nil, err
	}
	n.starting.setStep("it reads its logs and the farm state")
	if err := n.openEvidence(ctx, g, signer, links, files); err != nil {
		return nil, err
	}
	if err := n.openAnswers(); err != nil {
		return nil, err
	}
	raft, err := n.openConsensus(g, links)
	if err != nil {
		return nil, err
	}
	n.onStop(raft.Close)
	n.members.raft.Store(raft)
	n.openVitals(raft)
	if err := n.watchRaft(raft); err != nil {
		return nil, err
	}
	if n.grpcMux, err = n.encryption.grpcMux(&c); err != nil { // grpcMux writes to Dir, so it must run after Raft has locked out other processes
		return nil, err
	}
	return n, n.openService(g, signer, links, files, raft)
}

// isMember checks that the genesis has a coordinator with this name and key.
func isMember(g *raftfsm.Genesis, name string, id build.ID) error {
	for i := range g.Coordinators {
		if m := &g.Coordinators[i]; m.Name == name {
			if m.ID != id {
				return fmt.Errorf("the signing key does not match the key of coordinator %s in the genesis", name)
			}
			return nil
		}
	}
	return fmt.Errorf("coordinator %q is not listed in the genesis", name)
}

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (n *node) openConsensus(g *raftfsm.Genesis, links *peers) (*consensus.Node, error) {
	c := &n.config
	config := consensus.Config{
		Dir: c.raftDir(), Name: c.Name, Bind: c.RaftListen, FSM: machine{n.fsm, n.evidence.Durable, &n.hashes, n.states, n.outage}, Forwarder: links, Log: raftLog(n.log),
		Tick: time.Duration(g.Params.TickMillis) * time.Millisecond,
		Pending: func() (pending bool) {
			n.fsm.Read(func(s *raftfsm.State) { _, pending = s.NextDeadline() })
			return pending
		},
		Due: func() (left time.Duration) {
			n.fsm.Read(func(s *raftfsm.State) { left, _ = farmclock.Due(s) })
			return left
		},
		Unhurried: func(commands []build.Command) (unhurried bool) {
			n.fsm.Read(func(s *raftfsm.State) { unhurried = s.Unhurried(commands) })
			return unhurried
		},
		// Deadlines pause while workers cannot fetch or deliver files, or cannot reach the leader.
		Paused: func(unwritten time.Duration) (paused bool) {
			if v := n.vitals.Load(); n.stores.Outage() != nil || v != nil && v.Deaf() {
				return true
			}
			n.fsm.Read(func(s *raftfsm.State) { paused = n.outage.Pauses(s, unwritten) })
			return paused
		},
		Doubt: n.tickDoubt,
		Unrenewed: func() (found bool) {
			n.fsm.Read(func(s *raftfsm.State) {
				found = slices.ContainsFunc(s.Live(), func(b *build.Build) bool { return expiresBefore(b, s.Now()+b.Lease(&g.Params)) })
			})
			return found
		},
		Discard:  n.odd,
		Synced:   n.metrics.synced,
		OpenDisk: n.in.OpenDisk,
		Find:     links.find, Joins: n.members.joined(), Prepared: c.Prepared || exists(c.joinedMarker()),
		Recovered: n.members.chain.Rosters().LastRecovery() != nil,
	}
	var err error
	if n.in.Stream != nil {
		if config.Stream, err = n.in.Stream(firstOf(c.RaftListen, c.self().RaftAddress)); err != nil {
			return nil, fmt.Errorf("listening for raft: %w", err)
		}
	} else if config.Stream, err = listenRaft(c, n.encryption, links.Set); err != nil {
		return nil, err
	}
	for _, p := range c.Peers {
		config.Peers = append(config.Peers, consensus.Peer{Name: p.Name, RaftAddr: p.RaftAddress, GRPCAddr: p.Address})
	}
	if config.Joins {
		self, _ := links.Now()
		own, _ := links.find(self.RaftID)
		config.Peers = []consensus.Peer{own}
	}
	raft, err := consensus.Open(config)
	if err != nil {
		return nil, errors.Join(err, ignoreClosed(config.Stream.Close()))
	}
	return raft, nil
}

// openService starts the duties and the gRPC server.
func (n *node) openService(g *raftfsm.Genesis, signer *keys.Signer, links *peers, files *stores, raft *consensus.Node) error {
	c := &n.config
	archive, err := farmtasks.OpenArchive(c.archiveFile())
	if err != nil {
		return err
	}
	n.onStop(archive.Close)
	n.archive = archive
	if err := n.finishDiscard(); err != nil {
		return err
	}
	sealKey, err := seal.ReadKey(c.SealKey)
	if err != nil {
		return fmt.Errorf("loading the sealing key: %w", err)
	}
	duties, err := farmtasks.New(farmtasks.Config{
		Genesis: g, Self: signer.ID, Dir: c.Dir, SealKey: sealKey, Source: farmtasks.NewSource(n.fsm, signer.ID),
		Propose: raft, Peers: links, Sign: signer, Store: files.access, Archive: archive, Log: n.log, Verifier: n.fsm, Leader: raft,
		Salts: files.access,
	})
	if err != nil {
		return fmt.Errorf("%w (the keys are %s and %s)", err, c.Key, c.SealKey)
	}
	public, _ := c.public() // validate has checked it
	n.service = service.New(service.Config{
		Name: c.Name, Address: c.self().Address, Signer: commandKey{signer}, RemoteKey: strings.Contains(c.Key, "://"), FSM: n.fsm, Clock: &n.clock, Consensus: raft, Duties: duties,
		Archive: archive, Members: links.Set, Seats: raft.Seats, Changing: n.members.describeChange, Behind: n.members.storeBehind,
		Blobs: files.access, Names: files.names, Hits: files.hits, Purposes: files.purposes, Bazel: files.bazel, Evidence: n.evidence, States: n.states, LogURL: c.logURL(), PublicLog: c.PublicLog, Logs: files.logs, Stores: files, Log: n.log,
		Early: c.early(), Direct: c.LocalDirect, Certificate: n.grpcMux.Foreign, Faults: n.faults, Warnings: c.warnings(), Expiring: n.changingWarnings, Reuse: n.reuse, Standings: n.standings,
		PublicAddress: public.api, PublicPages: public.pages,
	})
	n.onStop(n.service.Finder().Close)
	n.answers.Farm = n.service
	n.startLoop(n.answers.Run)
	n.startLoop(files.hits.Run)
	n.startLoop(func(ctx context.Context) { files.bazel.Run(ctx, n.log) })
	n.startLoop(func(ctx context.Context) {
		select {
		case err := <-raft.Failed():
			n.failed <- err
		case <-ctx.Done():
		}
	})
	n.startLoop(func(ctx context.Context) { n.catchUp.await(ctx, raft) })
	n.startLoop(n.watchVitals)
	n.startLoop(asMaintenance(n.scrub))
	n.startLoop(duties.Run)
	n.startLoop(n.countSettled)
	n.startLoop(n.evidence.Run)
	if err := n.openLineage(files); err != nil {
		return err
	}
	reapi, err := n.openREAPI(files)
	if err != nil {
		return err
	}
	n.startRetentionLoop(duties)
	n.startSweeper(files, reapi.Cache, raft)
	n.startEvictor(files, reapi.Cache)
	n.repairStore()
	n.copyRecords()
	n.startLoop(n.expireLogs)
	n.provenance = provenancesigner.New(n.service, n.lineage.InProcess, n.clusterKeys)
	n.openWindow()
	n.serve(reapi, server.New(server.Config{
		Instance: server.Instance{Store: files.served, Access: files.access.Access()}, AccountFrom: reapi.Caller, Log: n.log,
		Instances: map[string]server.Instance{api.ImagesInstance: {Store: files.imageBlobs, Access: files.access.ImageAccess()}},
		Executes:  true, // always true, so that a client without a key calls Execute and gets instructions in the error
		Uploads:   n.capabilitiesHook(reapi, files),
		Names:     files.names,
		Stream:    reapi.Stream,
	}))
	n.startLoop(n.service.CallRoll) // stops before the gRPC server, so that workers cut off by the shutdown do not count as absent
	n.startLoop(func(ctx context.Context) { n.service.CallAsked(ctx, n.outage.Asks()) })
	n.watchFleet()
	n.addCandidateCopy("the archive of builds", n.archiveCopier())
	n.addCandidateCopy("the blobs", files.mirror.CopyAll)
	n.addCandidateCopy("the transparency log", func(context.Context) error { return n.evidence.CaughtUp() })
	n.addCandidateCopy("the evidence", n.copyEvidence)
	n.members.startLoops(duties)
	return nil
}

// changingWarnings returns the warnings of gavel cluster status that can come and go while the node runs.
func (n *node) changingWarnings() []string {
	warnings := n.encryption.warnings()
	if warning := n.stores.ownerWarning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return append(warnings, n.invitationWarnings()...)
}

// startLoop runs loop in a new goroutine. When the node stops, it cancels the loop's context and waits for the loop to
// return.
func (n *node) startLoop(loop func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { loop(ctx) })
	n.onStop(func() error {
		cancel()
		running.Wait()
		return nil
	})
}

// serve registers all gRPC services and answers calls until the node stops.
func (n *node) serve(reapi *reapiserver.Service, storage *server.Server) {
	n.callers.TransportCredentials = localuser.Credentials(farmtls.Serving(n.grpcMux), n.in.UserOf)
	g := grpc.NewServer(slices.Concat(grpctuning.Server(farmtls.Loopback(n.listener.Addr().String())), n.admission, []grpc.ServerOption{
		grpc.Creds(&n.callers),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.ChainUnaryInterceptor(n.metrics.unary, n.catchUpBeforeInfo, n.catchUp.unary), grpc.ChainStreamInterceptor(n.metrics.stream, n.catchUp.stream, revokedstreams.Streams),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: idlePing, Timeout: pingTimeout}),
	}, frontend.Guard())...)
	n.health = health.NewServer()
	n.health.SetServingStatus("", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	grpc_health_v1.RegisterHealthServer(g, n.health)
	n.service.Register(g)
	n.vitals.Load().Register(g)
	gavelv1.RegisterAnswersServer(g, n.answers)
	gavelv1.RegisterLineageServer(g, n.lineage)
	gavelv1.RegisterExplainerServer(g, rerunreasons.New(n.service))
	gavelv1.RegisterProvenanceServer(g, n.provenance)
	gavelv1.RegisterMembershipServer(g, &membershipServer{membership: n.members})
	gavelv1.RegisterStoreServer(g, storeService{node: n})
	storage.Register(g)
	n.window.Load().Register(g)
	n.serveMirror(g)
	reapi.Register(g)
	n.assetServer(n.stores, reapi).Register(g)
	go func() { n.failed <- fmt.Errorf("serving: %w", g.Serve(n.listener)) }()
	n.onStop(func() error {
		n.health.Shutdown()
		ended := make(chan struct{})
		go func() {
			g.GracefulStop()
			close(ended)
		}()
		select {
		case <-ended:
		case <-time.After(stopGrace):
			g.Stop()
			<-ended
		}
		storage.Close()
		return nil
	})
}
