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
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/coordinator"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/proxyserver"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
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

// siting says how many workers a market has, and whether workers, proxies and clients are far from the coordinators.
type siting struct {
	bidders int
	far     bool
	amend   []func(*raftfsm.Genesis)
}

// sites is a farm without faults that has real workers.
type sites struct {
	*simulation
	siting
	ctx     context.Context // ends the workers, proxies and clients
	running sync.WaitGroup
	runner  sandbox.Runner // of all workers
	slots   int            // of each worker
}

// inSites calls use with such a farm, in which all are far from the coordinators.
func inSites(dir string, seed uint64, accounts int, runner sandbox.Runner, slots int, use func(*sites), configure ...func(*coordinator.Config)) error {
	return siting{bidders: 2 * crew, far: true}.run(dir, seed, accounts, runner, slots, use, configure...)
}

// run calls use with a farm of this siting. It must be called in a bubble of testing/synctest.
func (l siting) run(dir string, seed uint64, accounts int, runner sandbox.Runner, slots int, use func(*sites), configure ...func(*coordinator.Config)) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s := &sites{simulation: &simulation{random: rand.New(rand.NewPCG(seed, 0))}, siting: l, ctx: ctx, runner: runner, slots: slots}
	if s.farm, err = found(dir, s.random, 3, l.bidders, crew, accounts, l.amend...); err != nil {
		return fmt.Errorf("founding the simulated farm: %w", err)
	}
	for _, n := range s.farm.nodes {
		n.config.LocalDirect = true
		for _, change := range configure {
			change(&n.config)
		}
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

// move puts a host at the far site, if there is one.
func (s *sites) move(host string) {
	if !s.far {
		return
	}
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
		Pool: w.pool, Operator: w.operator, Machine: "machine-" + w.name, Stake: genuine.Amount(w.stake), Slots: s.slots,
	}
	if w.pool == poolMarket {
		c.Rate = new(genuine.Amount(10_000))
		if !s.far { // no two workers of gavel up ask the same
			*c.Rate += 100 * genuine.Amount(slices.Index(s.farm.workers, w))
		}
	}
	for _, n := range s.farm.nodes {
		c.Endpoints = append(c.Endpoints, net.JoinHostPort(n.host, grpcPort))
	}
	in := genuine.Surroundings{Dial: s.farm.net.dialer(w.host), Runner: s.runner, Synced: func() { s.farm.meter.add(workerSyncs) }}
	if r, ok := s.runner.(replacer); ok {
		in.Replace = func(p *genuine.Parts) error { return r.replace(w.host, p) }
	}
	s.running.Go(func() {
		if err := genuine.Run(s.ctx, c, in); err != nil {
			s.farm.history.find("%s ended by itself: %v", w.name, err)
		}
	})
}

// replacer is a runner that also replaces parts of the workers that use it.
type replacer interface {
	replace(host string, p *genuine.Parts) error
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
	return sandbox.Description{Name: genuine.SandboxNative, InputUID: -1, InputGID: -1, Profiles: []sandbox.Profile{{Number: 1}}}
}

// Close implements sandbox.Runner.
func (mixer) Close() error { return nil }

// way is how a client reaches the farm.
type way struct {
	pool         string
	token, early bool // without a token, the client has a proxy on its machine
}

// member is an account with an order and a machine at the far site.
type member struct {
	*sites
	host  string
	owner party
	first int // the coordinator that it tries first
	order build.StandingOrder
	key   *seal.PrivateKey // of its logs
}

// member returns the i-th account. Its order has every build verified.
func (s *sites) member(i int, w way) (*member, error) {
	logKey, err := seal.GenerateKey()
	if err != nil {
		return nil, err
	}
	m := &member{sites: s, host: fmt.Sprintf("10.0.5.%d", i+1), owner: s.farm.buyers[i], key: logKey}
	m.order = build.StandingOrder{Pool: w.pool, Validators: client.DefaultValidators, SamplePPM: draw.PPM, Early: w.early, LogKey: logKey.Public()}
	if w.pool == poolMarket {
		m.order.MaxPrice = 5 * escrow.One
	}
	s.move(m.host)
	return m, nil
}

// dial returns a client with the member's key.
func (m *member) dial() (*api.Client, error) {
	c, err := m.farm.dial(m.ctx, m.host, m.owner, m.first)
	if err == nil {
		m.atEnd(func() { _ = c.Close() })
	}
	return c, err
}

// token opens the member's order, and returns a context whose calls have its token.
func (m *member) token() (context.Context, error) {
	c, err := m.dial()
	if err != nil {
		return nil, err
	}
	var request [16]byte
	copy(request[:], m.order.LogKey[:])
	order := &build.OpenOrder{Order: m.order, LifeMillis: build.MaxOrderMillis}
	token := tokens.New(build.OrderID(c.Cluster(), m.owner.ID, request), m.key, 0, &order.Order)
	_, err = c.DoAs(m.ctx, request, build.TypeOpenOrder, order)
	return metadata.AppendToOutgoingContext(m.ctx, "authorization", "Bearer "+token.String()), err
}

// parts returns what the member's proxy gives its pipeline.
func (m *member) parts(c *api.Client) (pipeline.Config, error) {
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		return tokens.Terms(&m.order, info, a)
	}
	log := slog.New(slog.NewTextHandler(complaints{m.farm.history}, &slog.HandlerOptions{Level: slog.LevelError}))
	return proxyserver.Parts(c, pipeline.Order{Terms: terms, LogKey: m.key, TestsOnce: m.order.TestsOnce}, log)
}

// proxy starts the member's proxy. It runs until stop is called, or the farm ends.
func (m *member) proxy() (address string, stop func(), err error) {
	c, err := m.dial()
	if err != nil {
		return "", nil, err
	}
	parts, err := m.parts(c)
	if err != nil {
		return "", nil, err
	}
	server, err := proxyserver.Serve(m.ctx, c, parts, frontend.Session{}, func(context.Context) build.ID { return build.ID{} })
	if err != nil {
		return "", nil, err
	}
	g := grpc.NewServer(frontend.Guard()...)
	stop = sync.OnceFunc(func() { g.Stop(); server.Close() })
	m.atEnd(stop)
	frontend.NewProxy(c.BlobConn(), server).Register(g)
	address = net.JoinHostPort(m.host, "8980")
	l, err := m.farm.net.listen(address)
	if err == nil {
		m.running.Go(func() { _ = g.Serve(l) })
	}
	return address, stop, err
}

// reach returns a connection from the member's machine that has no key.
func (m *member) reach(address string) (*grpc.ClientConn, error) {
	conn, err := m.farm.connect(m.host, address)
	if err == nil {
		m.atEnd(func() { _ = conn.Close() })
	}
	return conn, err
}

func (n *node) address() string { return net.JoinHostPort(n.host, grpcPort) }

// connect gives the i-th account a client at the far site. The client's calls must have the context that it returns.
func (s *sites) connect(i int, w way) (context.Context, *grpc.ClientConn, error) {
	m, err := s.member(i, w)
	if err != nil {
		return nil, nil, err
	}
	ctx, address := s.ctx, s.farm.nodes[0].address()
	if w.token {
		ctx, err = m.token()
	} else {
		address, _, err = m.proxy()
	}
	if err != nil {
		return nil, nil, err
	}
	conn, err := m.reach(address)
	return ctx, conn, err
}

func (s *sites) atEnd(do func()) { s.running.Go(func() { <-s.ctx.Done(); do() }) }
