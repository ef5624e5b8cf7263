package sim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/coordinator"
	"gavel/coordinator/consensus"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

// The pools of a simulated farm: one of strangers, with prices, and a private one.
const (
	poolMarket = "market"
	poolSecond = "second" // with the workers of the market
	poolRate   = "rate"   // likewise, with standing asks
	poolHouse  = "house"
)

const (
	grpcPort, raftPort = "7300", "7301"

	drop  = 1_000_000 * escrow.One // that each founding account starts with
	stake = 20_000 * escrow.One
)

var ratePool = build.Pool{Name: poolRate, Lane: build.LaneRate, Domain: build.DomainOperator, Shares: poolMarket, Rate: build.DefaultRateRules()}

// party is a key with an account.
type party struct{ *keys.Signer }

// PublicPKIX implements api.Signer.
func (p party) PublicPKIX() []byte { return p.Public }

// farm is a cluster with workers and requesters, all in this process.
type farm struct {
	dir     string
	random  *rand.Rand
	net     *network
	history *history
	genesis *raftfsm.Genesis
	members []build.Coordinator // as the genesis has them
	nodes   []*node
	workers []*worker
	buyers  []party
	owner   party         // of the front
	hour    chan struct{} // closed when an hour is over
	full    atomic.Bool   // the store has no room for the last output of a shift
	early   bool          // whether the private pool gives results before the verdict
	given   atomic.Int64  // how many builds it gave such a result of
	admin   party
	meter   meter
}

// node is a coordinator with its machine.
type node struct {
	farm   *farm
	name   string
	host   string
	key    party
	config coordinator.Config

	random *rand.Rand
	stop   context.CancelFunc // nil while it is down
	ended  chan struct{}

	crashed atomic.Bool // the present life; it then ends with an error or without

	mu      sync.Mutex // guards what follows
	lives   int        // how often it was started; only the simulation's own goroutine changes it
	disk    *disk
	started time.Time
	fsm     *raftfsm.FSM // the present life's, once it has applied something
	parts   func(call context.Context) (pipeline.Config, error)
}

func newParty(dir, name string) (party, error) {
	s, err := keys.Create(filepath.Join(dir, name+".key"), keys.Ed25519)
	return party{s}, err
}

// found writes genesis, keys and configurations below dir. amend changes the genesis before it is signed.
func found(dir string, random *rand.Rand, coordinators, workers, house, buyers int, amend ...func(*raftfsm.Genesis)) (*farm, error) {
	f := &farm{dir: dir, random: random, net: newNetwork(rand.New(rand.NewPCG(random.Uint64(), 1))), history: newHistory(), hour: make(chan struct{}), early: random.IntN(2) == 0}
	admin, err := newParty(dir, "admin")
	if err != nil {
		return nil, err
	}
	cluster, err := newParty(dir, "cluster")
	if err != nil {
		return nil, err
	}
	f.admin = admin
	g := &raftfsm.Genesis{
		Name: "simulated", Currency: "credits", Simulated: true, Rules: build.NewestRules, Params: build.DefaultParams(), Drop: drop,
		AdminKey: admin.Public, ClusterKey: cluster.Public,
		Pools: []build.Pool{
			{Name: poolHouse, Lane: build.LaneHouse, Domain: build.DomainMachine},
			{Name: poolMarket, Lane: build.LaneSpot, Domain: build.DomainOperator},
			ratePool,
			{Name: poolSecond, Lane: build.LaneSpot, Domain: build.DomainOperator, Shares: poolMarket},
		},
	}
	g.Params.AuctioneerFee = buildsize.DefaultAuctioneerFee
	var peers []coordinator.Peer
	for i := range coordinators {
		name, host := fmt.Sprintf("coordinator-%d", i+1), fmt.Sprintf("10.0.0.%d", i+1)
		key, err := newParty(dir, name)
		if err != nil {
			return nil, err
		}
		sealed, err := seal.GenerateKey()
		if err != nil {
			return nil, err
		}
		if err := seal.WriteKey(filepath.Join(dir, name+".seal"), sealed); err != nil {
			return nil, err
		}
		public := sealed.Public()
		g.Coordinators = append(g.Coordinators, build.Coordinator{ID: key.ID, Name: name, Operator: name, Key: key.Public, SealKey: public[:]})
		peers = append(peers, coordinator.Peer{Name: name, Address: net.JoinHostPort(host, grpcPort), RaftAddress: net.JoinHostPort(host, raftPort)})
		f.nodes = append(f.nodes, &node{farm: f, name: name, host: host, key: key, random: rand.New(rand.NewPCG(random.Uint64(), 2))})
	}
	slices.SortFunc(g.Coordinators, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	if err := f.hire(g, workers, house); err != nil {
		return nil, err
	}
	for i := range buyers {
		p, err := newParty(dir, fmt.Sprintf("requester-%d", i+1))
		if err != nil {
			return nil, err
		}
		f.buyers = append(f.buyers, p)
		g.Founders = append(g.Founders, raftfsm.Founder{Key: p.Public, Name: fmt.Sprintf("requester-%d", i+1), Role: escrow.Requester})
	}
	if f.owner, err = newParty(dir, "front"); err != nil {
		return nil, err
	}
	g.Founders = append(g.Founders, raftfsm.Founder{Key: f.owner.Public, Name: "front", Role: escrow.Requester})
	for _, change := range amend {
		change(g)
	}
	if err := g.Sign(admin.Sign); err != nil {
		return nil, err
	}
	f.genesis, f.members = g, g.Coordinators
	keys := map[build.ID][]byte{admin.ID: admin.Public}
	for i := range g.Founders {
		keys[build.AccountID(g.Founders[i].Key)] = g.Founders[i].Key
	}
	for i := range g.Coordinators {
		keys[g.Coordinators[i].ID] = g.Coordinators[i].Key
	}
	f.history.books = newBooks(g, keys)
	genesis := filepath.Join(dir, "genesis")
	if err := coordinator.WriteGenesis(genesis, g); err != nil {
		return nil, err
	}
	for _, n := range f.nodes {
		n.config = coordinator.Config{
			Name: n.name, Genesis: genesis, Key: filepath.Join(dir, n.name+".key"), SealKey: filepath.Join(dir, n.name+".seal"),
			ClusterKey: filepath.Join(dir, "cluster.key"), Mirror: true, Retain: "forever", Peers: peers, LocalEarly: f.early,
		}
	}
	return f, nil
}

// hire makes the workers: those of the market are of one operator each, those of the private
// pool all of one.
func (f *farm) hire(g *raftfsm.Genesis, market, house int) error {
	for i := range market + house {
		name := fmt.Sprintf("worker-%02d", i+1)
		key, err := newParty(f.dir, name)
		if err != nil {
			return err
		}
		w := &worker{farm: f, name: name, host: fmt.Sprintf("10.%d.1.%d", i/250, i%250+1), signer: key, pool: poolMarket, operator: "operator-" + name, stake: stake, slots: 1}
		if i >= market {
			w.pool, w.operator, w.stake, w.slots = poolHouse, "house", 0, 8
		}
		w.reset(rand.New(rand.NewPCG(f.random.Uint64(), 3)))
		f.workers = append(f.workers, w)
		g.Founders = append(g.Founders, raftfsm.Founder{Key: key.Public, Name: name, Role: escrow.Worker})
		at := slices.IndexFunc(g.Operators, func(a build.Admit) bool { return a.Operator == w.operator })
		if at < 0 {
			g.Operators = append(g.Operators, build.Admit{Operator: w.operator})
			at = len(g.Operators) - 1
		}
		g.Operators[at].Members = append(g.Operators[at].Members, build.Member{Account: key.ID, Machine: "machine-" + name})
		g.Operators[at].SortMembers()
	}
	slices.SortFunc(g.Operators, func(a, b build.Admit) int { return cmp.Compare(a.Operator, b.Operator) })
	return nil
}

// streams is what raft listens and dials with.
type streams struct {
	net.Listener
	dial dialer
}

// Dial implements raft.StreamLayer.
func (s streams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.dial(ctx, string(address))
}

// start runs the coordinator on the directory of its present life.
func (n *node) start() {
	n.crashed.Store(false)
	n.mu.Lock()
	n.lives++
	n.started = time.Now()
	life := n.lives
	n.mu.Unlock()
	c := n.config
	c.Dir = n.dir(life)
	c.Store = filepath.Join(c.Dir, storeDir)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	n.stop, n.ended = cancel, ended
	dial := n.farm.net.dialer(n.host)
	surroundings := coordinator.Surroundings{
		Listen: n.farm.net.listen,
		Dial:   dial,
		Stream: func(address string) (raft.StreamLayer, error) {
			l, err := n.farm.net.listen(address)
			return streams{l, dial}, err
		},
		OpenDisk: func(o raftboltdb.Options) (consensus.Disk, error) {
			d, err := openDisk(o, rand.New(rand.NewPCG(n.random.Uint64(), 4)))
			if err != nil {
				return nil, err
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			n.disk = d
			return d, nil
		},
		Applied: func(fsm *raftfsm.FSM, a raftfsm.Applied) {
			n.mu.Lock()
			if life == n.lives {
				n.fsm = fsm
			}
			n.mu.Unlock()
			n.farm.history.applied(n.name, a)
			if n == n.farm.nodes[0] {
				n.farm.meter.applied(a)
			}
		},
		Synced: func() { n.farm.meter.add(storeSyncs) },
		Called: func() { n.farm.meter.calls.Add(1) },
		Opened: func(parts func(context.Context) (pipeline.Config, error)) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.parts = parts
		},
	}
	go func() {
		defer close(ended)
		if err := coordinator.Run(ctx, c, surroundings); err != nil && ctx.Err() == nil && !n.crashed.Load() {
			n.farm.history.find("%s ended by itself: %v", n.name, err)
		}
	}()
}

// storeDir is a coordinator's store in its directory. Each life has its own, because what still runs of an
// earlier one keeps its engine locked.
const storeDir = "store"

func (n *node) dir(life int) string {
	return filepath.Join(n.farm.dir, fmt.Sprintf("%s-%d", n.name, life))
}

// crash ends the coordinator at this moment, with or without its machine, and keeps what its
// disk has. Everything else must stand still.
func (n *node) crash(power bool) error {
	n.mu.Lock()
	d := n.disk
	n.fsm, n.disk = nil, nil
	n.mu.Unlock()
	if d == nil {
		return errors.New("a coordinator that has not opened its disk cannot crash yet")
	}
	old, next := n.dir(n.lives), n.dir(n.lives+1)
	if err := errors.Join(os.MkdirAll(next, 0o755), image(old, next, d)); err != nil {
		return err
	}
	n.crashed.Store(true)
	n.farm.net.crash(n.host, power)
	// What still runs of it reaches nobody, and writes where nobody reads.
	stop, ended := n.stop, n.ended
	n.stop = nil
	stop()
	go func() {
		<-ended
		_ = os.RemoveAll(old) // the next life has its own
	}()
	return nil
}

// up reports whether the coordinator runs.
func (n *node) up() bool { return n.stop != nil }

// machine returns the present life's state machine, or nil.
func (n *node) machine() *raftfsm.FSM {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fsm
}

// dial returns a client on a host. It tries the coordinators in the order of a seed.
func (f *farm) dial(ctx context.Context, host string, as party, first int) (*api.Client, error) {
	o := api.Options{Signer: as, Cluster: f.genesis.Digest(), Timeout: 10 * time.Second, Dial: f.net.dialer(host)}
	for i := range f.nodes {
		o.Endpoints = append(o.Endpoints, net.JoinHostPort(f.nodes[(first+i)%len(f.nodes)].host, grpcPort))
	}
	for i := range f.members {
		o.CoordinatorKeys = append(o.CoordinatorKeys, f.members[i].Key)
	}
	for {
		c, err := api.Dial(ctx, o)
		if err == nil || ctx.Err() != nil {
			return c, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// ready reports whether every coordinator knows the group key.
func (f *farm) ready() bool {
	for _, n := range f.nodes {
		fsm, ready := n.machine(), false
		if fsm != nil {
			fsm.Read(func(s *raftfsm.State) {
				if ready = s.Ready(); ready {
					f.history.know(s.Keys().Group.Key)
				}
			})
		}
		if !ready {
			return false
		}
	}
	return true
}

// settling is how long after its start a coordinator may have applied less than in its last life.
const settling = 20 * time.Second

// acknowledged takes a receipt. Whoever signed it has applied the command itself.
func (f *farm) acknowledged(request [16]byte, r *gavelv1.Receipt) {
	f.history.acknowledged(request, r.Index)
	for _, n := range f.nodes {
		n.mu.Lock()
		fsm, age := n.fsm, time.Since(n.started)
		n.mu.Unlock()
		if !bytes.Equal(n.key.ID[:], r.Coordinator) || fsm == nil || age < settling {
			continue
		}
		if index, _ := fsm.Applied(); index < r.Index {
			f.history.find("%s acknowledged a command at entry %d, and has applied %d entries", n.name, r.Index, index)
		}
	}
}
