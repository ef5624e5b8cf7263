package audittest

import (
	"cmp"
	"crypto/hpke"
	"fmt"
	"math/rand/v2"
	"slices"

	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Options choose the size and the content of a world.
type Options struct {
	Builds  int    // at least so many are submitted and settled; 0 means one of each kind
	Seed    uint64 // for all random choices
	Live    int    // how many builds are under way at once; 0 means 24
	Bidders int    // workers of the pools with prices; 0 means 12
	Keys    bool   // revoke and replace keys meanwhile, including the cluster's

	name         string // of the farm
	real         bool   // the farm is no trial farm
	unbondMillis int64  // 0 means 20 s
}

// Proposed is one Raft entry as it was proposed.
type Proposed struct {
	Index uint64
	Data  []byte // canonical build.Batch
}

// World is a farm whose builds have all ended, with every participant's keys and everything
// that the farm has produced.
type World struct {
	Genesis *raftfsm.Genesis
	Cluster raftfsm.ID
	// The parties that sign. Coordinators are in the order of the genesis, then of their joining.
	ClusterKey   *Party
	Admin        *Party
	Coordinators []*Party
	Requesters   []*Party
	// Entries are the entries of the Raft log, and Applied has the result of each.
	Entries []Proposed
	Applied []raftfsm.Applied
	// Manifests has the complete results, by the SHA-256 of their bytes.
	Manifests map[raftfsm.ID]*build.Manifest
	// Ends counts settled builds by lane and verdict.
	Ends map[build.Lane]map[build.State]int

	workers []*worker
	// clusterKeys are all keys that the cluster has had, by their PKIX DER.
	clusterKeys map[string]*Party
	changesKeys bool
	byID        map[raftfsm.ID]*Party
	seals       map[raftfsm.ID]hpke.PrivateKey
	group       beacon.Share
	groups      map[beacon.GroupKey]beacon.Share // that one, and all before it
	withholds   func(raftfsm.Demand) bool        // if set, which signatures the groups do not make
	rng         *rand.Rand
	replay      *raftfsm.Replay
	clock       int64                 // wall milliseconds
	plans       map[raftfsm.ID]*plan  // of builds that have not settled
	orders      map[raftfsm.ID]int    // of submission, by build
	rowEnds     map[raftfsm.ID][]byte // of shifts, by their manifests
	nonces      map[raftfsm.ID]build.Reveal
}

const credit = escrow.One

// The pools of a world. All but house use the workers of the first one.
const (
	poolSpot    = "spot"
	poolBatch   = "batch"
	poolMetered = "metered"
	poolLease   = "lease"
	poolLottery = "lottery"
	poolHouse   = "house"
)

func pools() []build.Pool {
	all := []build.Pool{
		{Name: poolSpot, Lane: build.LaneSpot, Domain: build.DomainOperator},
		{Name: poolHouse, Lane: build.LaneHouse, Domain: build.DomainMachine},
		{Name: poolBatch, Lane: build.LaneBatch, Domain: build.DomainOperator, Shares: poolSpot,
			Batch: build.BatchRules{EpochMillis: 3_000, Reserve: 10 * credit, Pricing: auction.PricingVCG}},
		{Name: poolMetered, Lane: build.LaneBatch, Domain: build.DomainOperator, Shares: poolSpot,
			Batch: build.BatchRules{EpochMillis: 4_000, Reserve: credit / 10, Pricing: auction.PricingUniform, Metered: true}},
		{Name: poolLease, Lane: build.LaneLease, Domain: build.DomainOperator, Shares: poolSpot,
			Lease: build.LeaseRules{PeriodMillis: 5_000, OpeningMillis: 1_000, EndingMillis: 2_000, Samples: 7, Slots: 5, Reserve: credit / 2}},
		{Name: poolLottery, Lane: build.LaneLottery, Domain: build.DomainOperator, Shares: poolSpot,
			Lottery: build.LotteryRules{Price: credit / 2, Rule: auction.TicketWinnerPays, Lookahead: 2, SlotMillis: 1_000}},
	}
	slices.SortFunc(all, func(a, b build.Pool) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// New runs a market until every build is settled and certified, and the last epoch has
// ended.
func New(o Options) (*World, error) {
	w, err := begin(o, 3)
	if err != nil {
		return nil, err
	}
	if err := w.run(max(o.Builds, len(kinds)), cmp.Or(o.Live, 24)); err != nil {
		return nil, fmt.Errorf("running a world: %w", err)
	}
	return w, nil
}

// begin returns a world whose coordinators have made their first key.
func begin(o Options, coordinators int) (*World, error) {
	w := &World{
		ClusterKey: newParty("cluster"), Admin: newParty("admin"), Coordinators: parties("coordinator", coordinators), Requesters: parties("requester", 3),
		Manifests: map[raftfsm.ID]*build.Manifest{}, Ends: map[build.Lane]map[build.State]int{},
		groups: map[beacon.GroupKey]beacon.Share{}, rowEnds: map[raftfsm.ID][]byte{},
		byID: map[raftfsm.ID]*Party{}, seals: map[raftfsm.ID]hpke.PrivateKey{}, rng: rand.New(rand.NewPCG(o.Seed, 5)),
		plans: map[raftfsm.ID]*plan{}, orders: map[raftfsm.ID]int{}, nonces: map[raftfsm.ID]build.Reveal{}, clock: 1_790_000_000_000,
	}
	w.clusterKeys, w.changesKeys = map[string]*Party{string(w.ClusterKey.PKIX): w.ClusterKey}, o.Keys
	if err := w.found(cmp.Or(o.name, "audited"), !o.real, cmp.Or(o.Bidders, 12), cmp.Or(o.unbondMillis, 20_000)); err != nil {
		return nil, fmt.Errorf("founding a world: %w", err)
	}
	if err := w.generateKeys(); err != nil {
		return nil, fmt.Errorf("generating a world's keys: %w", err)
	}
	return w, nil
}

// found makes the genesis and starts the state machine from it.
func (w *World) found(name string, simulated bool, bidders int, unbondMillis int64) error {
	g := &raftfsm.Genesis{
		Name: name, CreatedWallMillis: w.clock, Currency: "credits", Simulated: simulated, Params: build.DefaultParams(), Pools: pools(),
		AdminKey: w.Admin.PKIX, ClusterKey: w.ClusterKey.PKIX, Drop: 1_000_000 * credit,
	}
	g.Params.RevealMillis, g.Params.UnbondMillis, g.Params.Treasury = 2_000, unbondMillis, build.TreasurySmooth
	slices.SortFunc(w.Coordinators, func(a, b *Party) int { return wire.Compare32(a.ID, b.ID) })
	for i, p := range w.Coordinators {
		key, public, err := sealKey(p)
		if err != nil {
			return err
		}
		w.seals[p.ID] = key
		g.Coordinators = append(g.Coordinators, build.Coordinator{ID: p.ID, Name: p.Name, Operator: fmt.Sprintf("coordinating-%d", i+1), Key: p.PKIX, SealKey: public})
	}
	for _, p := range w.Requesters {
		g.Founders = append(g.Founders, raftfsm.Founder{Key: p.PKIX, Name: p.Name, Role: escrow.Requester})
	}
	for i := range bidders {
		p := newParty(fmt.Sprintf("worker-%02d", i+1))
		w.workers = append(w.workers, &worker{Party: p, pool: poolSpot, operator: fmt.Sprintf("operator-%02d", i+1), machine: "machine-" + p.Name, class: "linux/amd64/v3", stake: int64(20_000 * credit)})
	}
	for i := range 4 {
		p := newParty(fmt.Sprintf("house-%d", i+1))
		w.workers = append(w.workers, &worker{Party: p, pool: poolHouse, operator: "house", machine: "machine-" + p.Name, class: "linux/amd64/v3"})
	}
	for _, k := range w.workers {
		g.Founders = append(g.Founders, raftfsm.Founder{Key: k.PKIX, Name: k.Name, Role: escrow.Worker})
		fsmtest.Admit(g, k.ID, k.operator, k.machine)
		w.byID[k.ID] = k.Party
	}
	for _, p := range append(append([]*Party{w.Admin}, w.Coordinators...), w.Requesters...) {
		w.byID[p.ID] = p
	}
	if err := g.Sign(w.Admin.Sign); err != nil {
		return err
	}
	replay, err := raftfsm.NewReplay(g)
	if err != nil {
		return err
	}
	w.Genesis, w.Cluster, w.replay = g, g.Digest(), replay
	return nil
}

func (w *World) state() *raftfsm.State { return w.replay.State() }

// Snapshot returns the farm state after the last entry.
func (w *World) Snapshot() []byte { return w.replay.Snapshot() }

// command returns a command that is signed by its sender and valid for a minute of farm
// time.
func (w *World) command(by *Party, t build.Type, payload wire.Record) build.Command {
	m := build.Command{Version: build.Version, Type: t, Payload: wire.Encode(payload)}
	if by == nil {
		return m
	}
	m.Sender, m.ValidUntilMillis = by.ID, w.state().Now()+60_000
	_, _ = seeded{w.rng}.Read(m.Request[:]) // never fails
	m.Signature = by.sign(m.SigningBytes(w.Cluster))
	return m
}

// send applies one entry.
func (w *World) send(commands ...build.Command) []build.Outcome {
	return w.sendRaw(wire.Encode(&build.Batch{Commands: commands}))
}

func (w *World) sendRaw(data []byte) []build.Outcome { return w.apply(data, w.replay.Apply) }

// sendChecked applies an entry in which a signature of the beacon may be forged.
func (w *World) sendChecked(commands ...build.Command) []build.Outcome {
	return w.apply(wire.Encode(&build.Batch{Commands: commands}), w.replay.ApplyChecked)
}

func (w *World) apply(data []byte, apply func(uint64, []byte) raftfsm.Applied) []build.Outcome {
	// Raft also makes entries of its own, so some indexes are skipped.
	index := uint64(1)
	if n := len(w.Entries); n > 0 {
		index = w.Entries[n-1].Index + 1
		if n%50 == 0 {
			index++
		}
	}
	out := apply(index, data)
	w.Entries = append(w.Entries, Proposed{index, data})
	w.Applied = append(w.Applied, out)
	return out.Outcomes
}

// tick advances farm time.
func (w *World) tick(millis int64) {
	w.clock += millis
	w.send(w.command(nil, build.TypeTick, &build.Tick{ElapsedMillis: millis, WallMillis: w.clock}))
}

// GroupKey returns the beacon's public key.
func (w *World) GroupKey() beacon.GroupKey { return w.state().Keys().Group.Key }

// Key returns the public key of a participant as PKIX DER, or nil if there is none.
func (w *World) Key(id raftfsm.ID) []byte {
	if p := w.byID[id]; p != nil {
		return p.PKIX
	}
	return nil
}
