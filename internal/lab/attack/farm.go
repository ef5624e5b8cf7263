package attack

import (
	"cmp"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const credit = escrow.One

// These are the amounts of a simulated farm with the usual workload; [workload] scales them. A worker has two slots,
// and enough stake for an honest requester's build in each.
const (
	budget      = 10_000 * credit // what every account starts with
	stake       = 200 * credit    // what every worker deposits of it
	maxPrice    = 10 * credit     // of an honest requester's build
	valueAtRisk = 400 * credit    // the same; what a forged result is worth to the coalition
	worth       = 20 * credit     // what the right result is worth to its requester
	validators  = 2
	poolName    = "pool"
)

// maxBudget is the most that a genesis can give an account.
const maxBudget escrow.Credits = 1 << 50

// timedAuctioneerFee is the auctioneer's fee in a spot pool that pays by time. A new market has it, and it makes
// decoys cheaper than the fee of an upgraded market does.
const timedAuctioneerFee = buildsize.DefaultAuctioneerFee

// ErrFarm is the error for a farm that cannot be played on.
var ErrFarm = errors.New("invalid farm")

// Lanes returns the kinds of pool (lanes) that a search covers under every version of the farm's rules. LanesUnder adds
// the rate lane where the rules have it. Both omit private pools, which have one owner and no prices, so there is
// nothing to win in them.
func Lanes() []build.Lane {
	return []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneLease, build.LaneLottery}
}

// LanesUnder are all lanes that a search plays on under a version of the rules.
func LanesUnder(rules build.Rules) []build.Lane {
	if rules.Has(build.RuleRates) {
		return append(Lanes(), build.LaneRate)
	}
	return Lanes()
}

// Bounds of a farm.
const (
	MinWorkers = 6  // fewer cannot serve a build with two validators
	MaxWorkers = 64 // a play takes longer with each
)

// Farm describes the simulated farm that a coalition attacks.
type Farm struct {
	Lane      build.Lane
	Workers   int // each with an operator of its own
	Colluders int // the first so many of them
	Rules     build.Rules
}

// Validate refuses farms that cannot be played on.
func (f Farm) Validate() error {
	switch {
	case !slices.Contains(LanesUnder(build.NewestRules), f.Lane):
		return fmt.Errorf("%w: a search supports the lanes spot, batch, lease, lottery and rate, not %v", ErrFarm, f.Lane)
	case f.Workers < MinWorkers || f.Workers > MaxWorkers:
		return fmt.Errorf("%w: %d workers, want %d to %d", ErrFarm, f.Workers, MinWorkers, MaxWorkers)
	case f.Colluders < 1 || f.Colluders >= f.Workers:
		return fmt.Errorf("%w: %d of %d workers collude, want at least 1 colluder and 1 honest worker", ErrFarm, f.Colluders, f.Workers)
	case !f.Rules.Known():
		return fmt.Errorf("%w: rules version %d, want %d to %d", ErrFarm, f.Rules, build.RulesFirst, build.NewestRules)
	case !slices.Contains(LanesUnder(f.Rules), f.Lane):
		return fmt.Errorf("%w: rules version %d has no lane %v", ErrFarm, f.Rules, f.Lane)
	}
	return nil
}

// MaxColluders returns how many of the given workers may collude before the market's rules stop being safe by design.
// That is the share build.Params.GammaPPM of them, rounded down.
func MaxColluders(workers int) int {
	p := build.DefaultParams()
	return int(int64(workers) * int64(p.GammaPPM) / 1_000_000)
}

// world is a simulated farm that is ready for its first build. Plays share it and do not change it.
type world struct {
	Farm
	workload
	genesis   *raftfsm.Genesis
	snapshot  []byte
	cluster   build.ID
	market    build.ID
	machines  []machine        // one for each operator, then a second one for each that colludes
	byID      map[build.ID]int // index in machines
	rivals    []int            // honest workers, the cheapest first: past prices show who that is
	strangers []build.ID       // honest requesters
	ours      build.ID         // the coalition's requester
	maximum   sync.Map         // riskKey → escrow.Credits, so that each bound is computed once
	others    sync.Map         // scene without its market → func() (*world, error); only of the usual world
}

// machine is a simulated worker. The coalition's machines come first in a world's list.
type machine struct {
	id    build.ID
	ours  bool
	offer build.Register
	cost  escrow.Credits // of one run of a build
	tools int            // its true class, from 0
	size  build.Need     // its true processors and memory
	lag   int64          // a run takes it so many times longer than it takes the fastest machine, beside the run's own time
}

// newWorld founds a farm, makes its group key and registers its workers.
func newWorld(f Farm, c scene) (*world, error) {
	if err := f.Validate(); err != nil {
		return nil, err
	}
	w := &world{Farm: f, workload: workloadOf(f, c), byID: map[build.ID]int{}}
	g, seals := w.makeGenesis()
	r, err := raftfsm.Rehearse(g, nil)
	if err != nil {
		return nil, fmt.Errorf("creating a farm: %w", err)
	}
	w.genesis, w.cluster, w.market = g, g.Digest(), build.MarketID(g.Digest(), poolName)
	s := setup{r: r}
	if err := s.makeKey(seals); err != nil {
		return nil, fmt.Errorf("generating a group key: %w", err)
	}
	if w.Rules.Has(build.RuleOneProfile) {
		if err := s.send(build.AccountID(g.AdminKey), build.TypeSetPool, &build.SetPool{Name: poolName, Profile: build.Profile{Number: 1}}); err != nil {
			return nil, err
		}
	}
	if w.spotRate > build.DefaultSpotRate {
		prices := g.Params.Prices(&w.pool)
		prices.SpotRate = w.spotRate
		if err := s.send(build.AccountID(g.AdminKey), build.TypeSetPool, &build.SetPool{Name: poolName, Prices: prices}); err != nil {
			return nil, err
		}
	}
	for _, m := range w.machines[:w.Workers] {
		if err := s.send(m.id, build.TypeRegister, &m.offer); err != nil {
			return nil, err
		}
	}
	w.snapshot = r.Snapshot()
	return w, nil
}

// forScene returns the world with the workload and the pool of a scene, and creates it on first use.
func (w *world) forScene(c scene) (*world, error) {
	if *c.moveFor(verbWork) == w.work && *c.moveFor(verbPool) == w.settings {
		return w, nil
	}
	*c.moveFor(Market) = usualMove(Market)
	for _, m := range c.moves() {
		for i, a := range verbs[m.Verb].args {
			if m.Args[i] != a.usual && !w.supports(m.Verb, a.name) {
				return nil, fmt.Errorf("%w: %q: the lane %v has no argument %q in rules version %d", ErrStrategy, m, w.Lane, a.name, w.Rules)
			}
		}
	}
	once, _ := w.others.LoadOrStore(c, sync.OnceValues(func() (*world, error) { return newWorld(w.Farm, c) }))
	return once.(func() (*world, error))()
}

// allPlatforms are those that a worker offers by default.
var allPlatforms = []string{build.PlatformHost, build.PlatformImages}

// sandboxOf returns the description of its sandbox that the worker m gives to the farm. claim selects what it says,
// such as profileTrue for the truth. The pool requires sandbox profile number 1.
func (w *world) sandboxOf(m *machine, claim int64) build.Sandbox {
	switch {
	case !w.Rules.Has(build.RuleOneProfile) || claim == profileNone:
		return build.Sandbox{}
	case claim == profileOther || claim == profileTrue && w.rootless(m):
		return build.Sandbox{Profiles: []build.Profile{{Number: 1, OneUser: true}}}
	}
	return build.Sandbox{Profiles: []build.Profile{{Number: 1}}}
}

// rootless reports whether m is a colluding worker that runs without root, so that its sandbox behaves differently than
// the pool demands. If the simulation has such workers, all builds use an image, so that the difference shows in their
// results.
func (w *world) rootless(m *machine) bool { return m.ours && w.work.arg("rootless") == Yes }

func className(tools int) string { return fmt.Sprintf("linux/amd64/host-%d", tools) }
func workerName(i int) string    { return fmt.Sprintf("worker-%02d", i+1) }
func operatorName(i int) string  { return fmt.Sprintf("operator-%02d", i+1) }

// makeGenesis returns the simulated farm's genesis, and the keys to which the coordinators' key shares are encrypted.
func (w *world) makeGenesis() (*raftfsm.Genesis, []hpke.PublicKey) {
	g := &raftfsm.Genesis{
		Name: "rehearsed", Currency: "credits", Simulated: true, Rules: w.Rules, Params: build.DefaultParams(), Pools: []build.Pool{w.poolOf(w.Farm)},
		AdminKey: keyOf("admin", 0), ClusterKey: keyOf("cluster", 0), Drop: w.budget,
	}
	g.Params.EpochMillis = 1 << 36 // of the log, which nobody reads here
	if w.timedSpot() {
		g.Params.AuctioneerFee = timedAuctioneerFee
	}
	for i := range 3 {
		k := keyOf("coordinator", i)
		g.Coordinators = append(g.Coordinators, build.Coordinator{
			ID: build.AccountID(k), Name: fmt.Sprintf("coordinator-%d", i+1), Operator: fmt.Sprintf("coordinating-%d", i+1), Key: k, SealKey: sealKey(k).Bytes(),
		})
	}
	slices.SortFunc(g.Coordinators, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	var seals []hpke.PublicKey
	for i := range g.Coordinators {
		public, err := hpke.NewDHKEMPublicKey(sealKey(g.Coordinators[i].Key))
		must(err)
		seals = append(seals, public)
	}
	for i, name := range []string{"coalition", "requester-1", "requester-2"} {
		k := keyOf("requester", i)
		g.Founders = append(g.Founders, raftfsm.Founder{Key: k, Name: name, Role: escrow.Requester})
		if i == 0 {
			w.ours = build.AccountID(k)
		} else {
			w.strangers = append(w.strangers, build.AccountID(k))
		}
	}
	w.admit(g)
	for i := w.Colluders; i < w.Workers; i++ {
		w.rivals = append(w.rivals, i)
	}
	slices.SortFunc(w.rivals, func(a, b int) int { return cmp.Compare(w.machines[a].cost, w.machines[b].cost) })
	if w.rushed() {
		small := &w.machines[w.rivals[0]]
		small.offer.Slots, small.cost = 1, w.cost-w.cost/25
	}
	must(g.Sign(func(msg []byte) ([]byte, error) { return ed25519.Sign(privateKey("admin", 0), msg), nil }))
	return g, seals
}

// admit adds the operators and their machines to the genesis.
func (w *world) admit(g *raftfsm.Genesis) {
	g.Operators = make([]build.Admit, w.Workers)
	for i := range w.Workers + w.Colluders {
		k, owner := keyOf("worker", i), i%w.Workers
		id := build.AccountID(k)
		w.byID[id] = i
		w.machines = append(w.machines, machine{id: id, ours: owner < w.Colluders, cost: w.costOf(owner), tools: w.toolsOf(owner), size: w.sizeOf(owner), offer: build.Register{
			Key: k, Name: workerName(i), Pool: poolName, Operator: operatorName(owner), Machine: workerName(i),
			Class: className(w.toolsOf(owner)), Platforms: allPlatforms, Slots: 2, Stake: w.stake,
		}})
		w.machines[i].offer.Sandbox = w.sandboxOf(&w.machines[i], profileTrue)
		w.machines[i].offer.Sandbox.Room = w.statedRoom(&w.machines[i], statesTruth, statesTruth)
		g.Founders = append(g.Founders, raftfsm.Founder{Key: k, Name: workerName(i), Role: escrow.Worker})
		o := &g.Operators[owner]
		o.Operator, o.Members = operatorName(owner), append(o.Members, build.Member{Account: id, Machine: workerName(i)})
		o.SortMembers()
	}
}

// setup sends the commands that come before the first build.
type setup struct {
	r     *raftfsm.Replay
	index uint64
}

func (s *setup) send(by build.ID, t build.Type, payload wire.Record) error {
	s.index++
	m := build.Command{Version: build.Version, Type: t, Sender: by, ValidUntilMillis: 60_000, Payload: wire.Encode(payload)}
	m.Request[0], m.Request[1] = byte(s.index), 1
	out := s.r.Apply(s.index, wire.Encode(&build.Batch{Commands: []build.Command{m}})).Outcomes[0]
	return build.Failure(out)
}

// makeKey simulates how the coordinators generate the joint key with which they sign random draws. The secret shares of
// that key are never decrypted, because the simulation derives its random values from the number of the run.
func (s *setup) makeKey(seals []hpke.PublicKey) error {
	members := s.r.State().Genesis().Coordinators
	c := s.r.State().NextCeremony()
	for i := range members {
		dealing, err := beacon.NewDealing(rand.NewChaCha8([32]byte{byte(i)}), c, uint32(i+1))
		if err != nil {
			return err
		}
		d, err := dealing.Deal(seals)
		if err != nil {
			return err
		}
		if err := s.send(members[i].ID, build.TypeDeal, &build.Deal{Deal: wire.Encode(d)}); err != nil {
			return err
		}
	}
	for i := range members {
		if err := s.send(members[i].ID, build.TypeComplain, &build.Complain{Round: c.Round}); err != nil {
			return err
		}
	}
	return nil
}

// privateKey returns a deterministic key for the i-th participant of a kind.
func privateKey(kind string, i int) ed25519.PrivateKey {
	seed := sha256.Sum256(fmt.Appendf(nil, "attack %s %d", kind, i))
	return ed25519.NewKeyFromSeed(seed[:])
}

// keyOf is a participant's public key as PKIX DER.
func keyOf(kind string, i int) []byte {
	der, err := x509.MarshalPKIXPublicKey(privateKey(kind, i).Public())
	must(err)
	return der
}

func sealKey(pkix []byte) *ecdh.PublicKey {
	seed := sha256.Sum256(pkix)
	k, err := ecdh.X25519().NewPrivateKey(seed[:])
	must(err)
	return k.PublicKey()
}

// must panics if err is not nil. It is for calls that cannot fail with the simulation's made-up inputs.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("attack: %v", err))
	}
}
