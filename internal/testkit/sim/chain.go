package sim

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	away "gavel/internal/reapi/remote"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/sandbox"
	genuine "gavel/worker"
)

const (
	// trip is the round trip between the coordinators' site and all other hosts. Whatever else an action waits for
	// takes less in sum, because computing takes no simulated time.
	trip = 100 * time.Millisecond
	// lineSpeed is the bytes a second between the sites. The line then holds ten times gRPC's first window.
	lineSpeed = 6 << 20
	// commandTakes is how long each command runs.
	commandTakes = 10 * time.Millisecond
	// crew is a builder and two validators. A market needs as many again for a panel.
	crew = 3
)

// sites is a farm without faults whose real workers, proxies and clients are far from its coordinators.
type sites struct {
	*simulation
	ctx     context.Context // ends the workers, proxies and clients
	running sync.WaitGroup
}

// inSites calls use with such a farm. It must be called in a bubble of testing/synctest.
func inSites(dir string, seed uint64, accounts int, use func(*sites)) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s := &sites{simulation: &simulation{random: rand.New(rand.NewPCG(seed, 0))}, ctx: ctx}
	if s.farm, err = found(dir, s.random, 3, 2*crew, crew, accounts); err != nil {
		return fmt.Errorf("founding the simulated farm: %w", err)
	}
	for _, n := range s.farm.nodes {
		n.config.LocalDirect = true
		n.start()
	}
	for _, w := range s.farm.workers {
		s.employ(w)
	}
	if err = s.ready(); err == nil {
		err = (&load{simulation: s.simulation}).manned()
	}
	if err == nil {
		use(s)
	}
	cancel()
	s.running.Wait()
	s.close()
	for _, finding := range s.farm.history.wrong() {
		err = errors.Join(err, errors.New(finding))
	}
	return err
}

// move puts a host at the far site.
func (s *sites) move(host string) {
	for _, n := range s.farm.nodes {
		s.farm.net.set(link{host, n.host}, weather{delay: trip / 2, speed: lineSpeed})
		s.farm.net.set(link{n.host, host}, weather{delay: trip / 2, speed: lineSpeed})
	}
}

// employ runs a real worker in place of a model.
func (s *sites) employ(w *worker) {
	s.move(w.host)
	c := genuine.Config{
		Name: w.name, Dir: filepath.Join(s.farm.dir, w.name), KeyFile: filepath.Join(s.farm.dir, w.name+".key"),
		Pool: w.pool, Operator: w.operator, Machine: "machine-" + w.name, Stake: genuine.Amount(w.stake), Slots: 2,
	}
	if w.pool == poolMarket {
		c.Price = new(genuine.Amount(1000))
	}
	for _, n := range s.farm.nodes {
		c.Endpoints = append(c.Endpoints, net.JoinHostPort(n.host, grpcPort))
	}
	in := genuine.Surroundings{Dial: s.farm.net.dialer(w.host), Runner: mixer{}, Synced: func() { s.farm.meter.workerSyncs.Add(1) }}
	s.running.Go(func() {
		if err := genuine.RunIn(s.ctx, c, in); err != nil {
			s.farm.history.find("%s ended by itself: %v", w.name, err)
		}
	})
}

// mixer is a sandbox that knows one command, "mix SIZE FILE". The command writes mix of that file to its output.
type mixer struct{}

// mix returns so many bytes that follow from an input, and that nothing compresses.
func mix(in []byte, size int) []byte {
	out := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256(in)).Read(out) // never fails
	return out
}

// Run implements sandbox.Runner.
func (mixer) Run(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
	time.Sleep(commandTakes)
	size, errSize := strconv.Atoi(s.Argv[1])
	in, errIn := os.ReadFile(filepath.Join(s.InputDir, s.WorkDir, s.Argv[2]))
	out := filepath.Join(s.OutputDir, s.Outputs[0])
	err := errors.Join(errSize, errIn, os.MkdirAll(filepath.Dir(out), 0o755), os.WriteFile(out, mix(in, size), 0o644))
	return sandbox.Result{Status: sandbox.Exited, RunNanos: int64(commandTakes)}, err
}

// Roots implements sandbox.Runner.
func (mixer) Roots(context.Context) ([]string, error) { return []string{sandbox.HostRoot}, nil }

// Describe implements sandbox.Runner.
func (mixer) Describe() sandbox.Description {
	return sandbox.Description{Name: genuine.SandboxNative, InputUID: -1, InputGID: -1}
}

// Close implements sandbox.Runner.
func (mixer) Close() error { return nil }

// way is how a client reaches the farm.
type way struct {
	pool         string
	token, early bool // without a token, the client has a proxy on its machine
}

// connect gives the i-th account a client at the far site. The client's calls must have the context that it returns.
func (s *sites) connect(i int, w way) (context.Context, *grpc.ClientConn, error) {
	ctx, host, owner := s.ctx, fmt.Sprintf("10.0.5.%d", i+1), s.farm.buyers[i]
	s.move(host)
	c, err := s.farm.dial(ctx, host, owner, 0)
	if err != nil {
		return nil, nil, err
	}
	s.atEnd(func() { _ = c.Close() })
	logKey, err := seal.GenerateKey()
	if err != nil {
		return nil, nil, err
	}
	order := &build.OpenOrder{Order: build.StandingOrder{Pool: w.pool, Validators: client.DefaultValidators, SamplePPM: draw.PPM, Early: w.early, LogKey: logKey.Public()}, LifeMillis: build.MaxOrderMillis}
	address := net.JoinHostPort(s.farm.nodes[0].host, grpcPort)
	if w.token {
		var request [16]byte // the account's only one
		token := tokens.New(build.OrderID(c.Cluster(), owner.ID, request), logKey, 0, &order.Order)
		if _, err := c.DoAs(ctx, request, build.TypeOpenOrder, order); err != nil {
			return nil, nil, err
		}
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token.String())
	} else {
		terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
			return tokens.Terms(&order.Order, info, a)
		}
		log := slog.New(slog.NewTextHandler(complaints{s.farm.history}, &slog.HandlerOptions{Level: slog.LevelError}))
		parts, err := away.Parts(c, pipeline.Order{Terms: terms, LogKey: logKey}, log)
		if err != nil {
			return nil, nil, err
		}
		server, err := away.Serve(ctx, c, parts, frontend.Session{}, func(context.Context) build.ID { return build.ID{} })
		if err != nil {
			return nil, nil, err
		}
		g := grpc.NewServer(frontend.Guard()...)
		s.atEnd(func() { g.Stop(); server.Close() })
		frontend.NewProxy(c.BlobConn(), server).Register(g)
		address = net.JoinHostPort(host, "8980")
		l, err := s.farm.net.listen(address)
		if err != nil {
			return nil, nil, err
		}
		s.running.Go(func() { _ = g.Serve(l) })
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), s.farm.dialer(host))
	if err == nil {
		s.atEnd(func() { _ = conn.Close() })
	}
	return ctx, conn, err
}

func (s *sites) atEnd(do func()) { s.running.Go(func() { <-s.ctx.Done(); do() }) }

// The steps that are counted between an action's first call and the arrival of its output.
const (
	trips       = iota // between the sites, one after the other
	rounds             // see meter
	storeSyncs         // likewise
	workerSyncs        // likewise
)

// steps has a count for each kind of step.
type steps [workerSyncs + 1]int64

var stepNames = [len(steps{})]string{"round trips", "Raft rounds", "syncs of the coordinators' stores", "syncs of the workers"}

// count returns the steps of an action.
func (s *sites) count(action func() error) (steps, error) {
	m := &s.farm.meter
	m.rounds.Store(0)
	m.storeSyncs.Store(0)
	m.workerSyncs.Store(0)
	began := time.Now()
	err := action()
	return steps{trips: int64(time.Since(began) / trip), rounds: m.rounds.Load(), storeSyncs: m.storeSyncs.Load(), workerSyncs: m.workerSyncs.Load()}, err
}
