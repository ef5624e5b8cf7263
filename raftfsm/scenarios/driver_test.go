package scenarios

import (
	"bytes"
	"cmp"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/testkit/fsmtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// farm is a cluster of replicas in one process, with everybody's keys.
type farm struct {
	warm bool // workers say that their runs were warm

	t          testing.TB
	rng        *rand.Rand
	genesis    *Genesis
	replicas   []*replica
	index      uint64
	admin      []byte
	requesters [][]byte
	workers    [][]byte      // keys; each an operator and a machine of its own
	current    map[ID][]byte // keys that have taken another's place, by account
	seals      map[ID]hpke.PrivateKey
	sent       []build.Command
	applied    int
	sign       func(key, msg []byte) []byte
	verify     Signatures
	retained   int
	judgedOnce map[ID]bool
	claims     map[ID]build.Claim    // of transcripts that were judged
	draws      map[ID]assurance.Draw // as the judge has read them, by build
	unsealed   bool                  // deals carry zeros for sealed shares
	dead       map[ID]bool           // coordinators that do nothing; nil until bindKeys
}

type farmOptions struct {
	lane      build.Lane
	workers   int
	replicas  int
	drop      escrow.Credits
	stake     escrow.Credits
	seed      uint64
	operators int    // 0: one per worker
	buyers    int    // requesters; 0 is 2
	retained  int    // settled builds that stay; 0 is MaxSettled
	real      bool   // real signatures of participants; beacons stay cheap
	slots     uint32 // builds a worker runs at once; 0 is 1
	rules     func(*build.Pool, *build.Params)
	under     build.Rules // 0 is the newest
	unsealed  bool        // deals carry zeros for sealed shares, whose bytes differ on every run
}

func newFarm(t testing.TB, o farmOptions) *farm {
	t.Helper()
	f := &farm{t: t, current: map[ID][]byte{}, rng: rand.New(rand.NewPCG(o.seed, 1)), admin: key("admin", 0), sign: cheapSign, verify: cheap{}, retained: cmp.Or(o.retained, MaxSettled), judgedOnce: map[ID]bool{}, claims: map[ID]build.Claim{}, draws: map[ID]assurance.Draw{}, unsealed: o.unsealed}
	if o.real {
		f.sign, f.verify = realSign, halfReal{}
	}
	g := &Genesis{
		Name: "test", Currency: "credits", Rules: cmp.Or(o.under, build.NewestRules), Params: build.DefaultParams(), Drop: o.drop,
		Pools:    []build.Pool{{Name: "pool", Lane: o.lane, Domain: build.DomainOperator}},
		AdminKey: f.admin, ClusterKey: key("cluster", 0),
	}
	switch o.lane {
	case build.LaneHouse:
		g.Pools[0].Domain = build.DomainMachine
	case build.LaneBatch:
		g.Pools[0].Batch = build.BatchRules{EpochMillis: 10_000, Reserve: 10_000_000, Pricing: auction.PricingVCG}
	case build.LaneRate:
		g.Pools[0].Rate = build.DefaultRateRules()
	case build.LaneLease:
		g.Pools[0].Lease = build.LeaseRules{PeriodMillis: 60_000, OpeningMillis: 10_000, EndingMillis: 10_000, Samples: 10, Slots: 5, Reserve: 1_000_000}
	case build.LaneLottery:
		g.Pools[0].Lottery = build.LotteryRules{Price: 500_000, Rule: auction.TicketAllPay, Lookahead: 2, SlotMillis: 5_000}
	}
	if o.rules != nil {
		o.rules(&g.Pools[0], &g.Params)
	}
	seals := map[ID]hpke.PrivateKey{}
	for i := range 3 {
		k := key("coordinator", i)
		seed := sha256.Sum256(k)
		priv, err := ecdh.X25519().NewPrivateKey(seed[:])
		check(t, err)
		sealed, err := hpke.NewDHKEMPrivateKey(priv)
		check(t, err)
		seals[build.AccountID(k)] = sealed
		g.Coordinators = append(g.Coordinators, build.Coordinator{
			ID: build.AccountID(k), Name: fmt.Sprintf("coordinator-%d", i+1), Operator: fmt.Sprintf("c%d", i+1),
			Key: k, SealKey: priv.PublicKey().Bytes(),
		})
	}
	slices.SortFunc(g.Coordinators, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	for i := range cmp.Or(o.buyers, 2) {
		f.requesters = append(f.requesters, key("requester", i))
		g.Founders = append(g.Founders, Founder{Key: f.requesters[i], Name: fmt.Sprintf("requester-%d", i+1), Role: escrow.Requester})
	}
	for i := range o.workers {
		f.workers = append(f.workers, key("worker", i))
		g.Founders = append(g.Founders, Founder{Key: f.workers[i], Name: fmt.Sprintf("worker-%d", i+1), Role: escrow.Worker})
		operator := fmt.Sprintf("op-%03d", i)
		if o.operators > 0 {
			operator = fmt.Sprintf("op-%03d", i%o.operators)
		}
		fsmtest.Admit(g, build.AccountID(f.workers[i]), operator, fmt.Sprintf("m-%03d", i))
	}
	d := g.Digest()
	g.Signature = cheapSign(f.admin, d[:])
	// Validate's own check of the admin's signature is the real one; the state
	// machine's is put aside for these keys.
	f.genesis = g
	for range o.replicas {
		f.replicas = append(f.replicas, f.startReplica())
	}
	f.seals = seals
	f.generateKeys()
	for i, k := range f.workers {
		operator := fmt.Sprintf("op-%03d", i)
		if o.operators > 0 {
			operator = fmt.Sprintf("op-%03d", i%o.operators)
		}
		f.must(f.command(k, build.TypeRegister, &build.Register{
			Key: k, Name: fmt.Sprintf("worker-%d", i+1), Pool: "pool", Operator: operator, Machine: fmt.Sprintf("m-%03d", i),
			Class: "linux/amd64", Platforms: []string{"host"}, Slots: cmp.Or(o.slots, 1), Stake: o.stake,
		}))
	}
	return f
}

// replica is one state machine of a farm.
type replica struct {
	*Probe
	apply   func(index uint64, entry []byte) []build.Outcome
	observe func(Applied) // may be nil
}

func (f *farm) startReplica() *replica {
	f.t.Helper()
	p, err := NewProbe(f.genesis, f.retained)
	check(f.t, err)
	p.CheckWith(f.verify, f.dead != nil)
	r := &replica{Probe: p, apply: p.Apply, observe: f.judged}
	p.Observe(func(a Applied) {
		if r.observe != nil {
			r.observe(a)
		}
	})
	return r
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *farm) state() *State { return f.probe().State() }

// probe is the first replica, whose state the tests read.
func (f *farm) probe() *Probe { return f.replicas[0].Probe }

// The profiles of today's workers.
var (
	owners1, oneUser1     = build.Profile{Number: 1}, build.Profile{Number: 1, OneUser: true}
	withRoot, withoutRoot = []build.Profile{owners1, oneUser1}, []build.Profile{oneUser1}
)

// command signs a command that is valid for a minute of farm time.
func (f *farm) command(key []byte, t build.Type, payload wire.Record) build.Command {
	if r, ok := payload.(*build.Register); ok && r.Sandbox.Profiles == nil && f.state().Rules().Has(build.RuleOneProfile) {
		stating := *r // as a worker with root; a test that states none gives an empty list
		stating.Sandbox, payload = build.Sandbox{Profiles: withRoot}, &stating
	}
	m := build.Command{Version: build.Version, Type: t, Sender: build.AccountID(key), Payload: wire.Encode(payload)}
	if !t.Signed() {
		m.Sender = ID{}
		return m
	}
	m.ValidUntilMillis = f.state().Now() + 60_000
	seeded{f.rng}.Read(m.Request[:])
	m.Signature = f.sign(f.keyOf(key), m.SigningBytes(f.state().Cluster()))
	return m
}

// keyOf is the key that now signs for the account of a first key.
func (f *farm) keyOf(first []byte) []byte {
	if k := f.current[build.AccountID(first)]; k != nil {
		return k
	}
	return first
}

// send applies one entry to every replica and holds their answers together.
func (f *farm) send(commands ...build.Command) []build.Outcome {
	f.t.Helper()
	f.index++
	raw := wire.Encode(&build.Batch{Commands: commands})
	var first []build.Outcome
	for i, r := range f.replicas {
		out := r.apply(f.index, raw)
		if i == 0 {
			first = out
		} else if !slices.Equal(first, out) {
			f.t.Fatalf("entry %d: replica %d answers %v, replica 0 %v", f.index, i, out, first)
		}
	}
	f.applied += len(commands)
	return first
}

// must sends one command and wants it done.
func (f *farm) must(m build.Command) ID {
	f.t.Helper()
	out := f.send(m)[0]
	if out.Code != build.Done {
		f.t.Fatalf("%v: code %d: %s", m.Type, out.Code, out.Detail)
	}
	return out.Subject
}

// refused sends one command and wants it refused with code.
func (f *farm) refused(code build.Code, m build.Command) string {
	f.t.Helper()
	out := f.send(m)[0]
	if out.Code != code {
		f.t.Fatalf("%v: code %d (%s), want %d", m.Type, out.Code, out.Detail, code)
	}
	return out.Detail
}

// tick advances farm time.
func (f *farm) tick(millis int64) {
	f.t.Helper()
	for millis > 0 {
		step := min(millis, maxElapsedMillis)
		f.must(build.Command{Version: build.Version, Type: build.TypeTick, Payload: wire.Encode(&build.Tick{ElapsedMillis: step})})
		millis -= step
	}
}

// same holds all replicas' hashes together and the ledger to its invariants.
func (f *farm) same() {
	f.t.Helper()
	_, want := f.replicas[0].Applied()
	for i, r := range f.replicas {
		if _, h := r.Applied(); h != want {
			f.t.Fatalf("entry %d: replica %d has state hash %x, replica 0 %x", f.index, i, h, want)
		}
		check(f.t, r.State().Ledger().Check())
		check(f.t, r.CheckIndexes())
	}
}

// snapshotRestore replaces a replica by one restored from its snapshot.
func (f *farm) snapshotRestore(i int) {
	f.t.Helper()
	_, snap := f.replicas[i].Snapshot()
	fresh := f.startReplica()
	check(f.t, fresh.Restore(bytes.NewReader(snap)))
	f.replicas[i] = fresh
}

// creditMillis is the time for which a validator earns one credit at the default rate. A run that reports no time is
// paid for the declared one.
const creditMillis = 49_980

// terms are a plain build's. A validator earns one credit for it.
func (f *farm) terms(lane build.Lane) build.Terms {
	t := build.Terms{
		Pool: "pool", ActionBytes: 100, Platform: "host", TimeoutMillis: 600_000, Validators: 2, SamplePPM: 1_000_000,
		DeadlineMillis: f.state().Now() + 3_600_000,
	}
	f.rng.Uint64()
	seeded{f.rng}.Read(t.ActionDigest[:])
	if lane != build.LaneHouse {
		if lane != build.LaneLottery {
			t.Reserve = 10_000_000
		}
		t.Value = auction.Constant(t.Reserve)
		t.Budget = t.MinBudget(&f.genesis.Params)
	}
	if lane == build.LaneSpot && f.state().Rules().Has(build.RuleSpotPaysByTime) {
		t.Size = build.Size{Millis: creditMillis, CPUMillis: 1_000}
		t.Budget = f.leastSpotBudget(&t)
	}
	return t
}

// leastSpotBudget is the least budget of terms in a spot pool with the default prices.
func (f *farm) leastSpotBudget(t *build.Terms) escrow.Credits {
	return (&build.Pool{Lane: build.LaneSpot}).Under(f.state().Rules()).LeastBudget(&f.genesis.Params, t)
}

func (f *farm) submit(requester int, t build.Terms) ID {
	f.t.Helper()
	return f.must(f.command(f.requesters[requester], build.TypeSubmit, &build.Submit{Terms: t}))
}

func (f *farm) build(id ID) *build.Build {
	f.t.Helper()
	b, ok := f.state().Build(id)
	if !ok {
		f.t.Fatalf("build %x is gone", id[:4])
	}
	return b
}

// duties does what honest coordinators do until nothing is asked of them.
func (f *farm) duties() {
	f.t.Helper()
	for {
		cmds := f.coordinatorCommands()
		if len(cmds) == 0 {
			return
		}
		for _, m := range cmds {
			f.must(m)
		}
	}
}

// coordinatorCommands are the draws and acts that the state asks for.
func (f *farm) coordinatorCommands() []build.Command {
	s := f.state()
	var out []build.Command
	for _, d := range s.Demands() {
		if key := s.SignerOf(d); f.dead == nil || f.canSign(key) {
			out = append(out, f.command(nil, build.TypeBeacon, &build.Beacon{
				Purpose: d.Purpose, Build: d.Build, Round: d.Round, Signature: f.groupSign(key, d.Message(s.Cluster())),
			}))
		}
	}
	endorsed := false // one at a time, because those after the t-th are refused
	for _, m := range s.Members() {
		if f.dead[m.ID] {
			continue
		}
		for _, a := range s.AuctioneerDuties(m.ID) {
			out = append(out, f.command(m.Key, build.TypeAuctioneer, &a))
		}
		i := build.MemberIndex(s.NextCoordinators(), m.ID)
		switch duty, roster := s.NextKeyDuty(m.ID), s.EndorsementDuty(m.ID); {
		case duty.Deal:
			out = append(out, f.dealing(i))
		case duty.Check:
			out = append(out, f.answer(i))
		case roster != nil && !endorsed:
			out, endorsed = append(out, f.command(m.Key, build.TypeEndorse, &build.Endorse{Signature: f.sign(m.Key, roster)})), true
		}
	}
	return out
}

// lodged is an opening "sealed" for the test's coordinators: in the clear.
func (f *farm) lodged(id ID, o *build.Opening) []byte {
	_, roster := f.state().RosterOf(id)
	return wire.Encode(&build.Lodgement{Sealed: slices.Repeat([][]byte{wire.Encode(o)}, len(roster))})
}

// result is the opening of a made-up result.
func result(content string, status build.Status) build.Opening {
	m := build.Manifest{Status: status}
	if !status.ResourceLimit() {
		m.Outputs = []build.Output{{Path: "out", Type: build.OutputFile, Digest: sha256.Sum256([]byte(content)), Size: 10}}
	}
	return build.Opening{Summary: m.Summarise()}
}

// commitCommand commits worker w to a result.
func (f *farm) commitCommand(w int, b, lease ID, o build.Opening) build.Command {
	seeded{f.rng}.Read(o.Nonce[:])
	o.Warm = f.warm
	id := build.AccountID(f.workers[w])
	return f.command(f.workers[w], build.TypeCommit, &build.Commit{
		Build: b, Lease: lease, Lodged: f.lodged(b, &o),
		Commitment: o.Commitment(f.state().Cluster(), id, b),
	})
}

// open proposes every opening that may be made now.
func (f *farm) open() {
	f.t.Helper()
	for _, d := range f.state().Openings() {
		f.must(f.openCommand(d))
	}
}

func (f *farm) openCommand(d OpeningDuty) build.Command {
	var l build.Lodgement
	check(f.t, wire.Decode(d.Lodged, &l))
	var o build.Opening
	check(f.t, wire.Decode(l.Sealed[0], &o))
	return f.command(nil, build.TypeOpening, &build.OpeningOf{Build: d.Build, Lease: d.Lease, Opening: o})
}

// vouch signs for a lease with n coordinators; after bindKeys with all that live.
func (f *farm) vouch(t build.Type, b, lease, digest ID, n int) build.Command {
	v := build.Vouched{Build: b, Lease: lease, Digest: digest}
	msg := build.VouchBytes(t, f.state().Cluster(), b, lease, digest)
	signers := f.genesis.Coordinators[:n]
	if f.dead != nil {
		_, signers = f.state().RosterOf(b)
		if t == build.TypeStored {
			signers = f.state().Coordinators()
		}
		signers = f.living(signers)
	}
	for _, m := range signers {
		v.Vouches = append(v.Vouches, build.Vouch{Coordinator: m.ID, Signature: f.sign(m.Key, msg)})
	}
	return f.command(nil, t, &v)
}

// workerIndex finds a worker by account.
func (f *farm) workerIndex(id ID) int {
	return slices.IndexFunc(f.workers, func(k []byte) bool { return build.AccountID(k) == id })
}

// balance is available + held + stake of an account.
func (f *farm) balance(id ID) escrow.Credits {
	a, ok := f.state().Ledger().Account(id)
	if !ok {
		f.t.Fatalf("no account %x", id[:4])
	}
	return a.Available + a.Held + a.Stake
}
