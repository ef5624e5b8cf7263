package bestresponse

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const (
	poolName = "pool"
	// The sellers' true rates are spread evenly over this range. The validators' rate is 0.02.
	lowestRate, highestRate escrow.Credits = 6_000, 18_000
	// Balances and stakes are so large that they decide nothing.
	balance, stake = 100_000 * escrow.One, 50_000 * escrow.One
)

// setting is a market, and the build that it is asked for.
type setting struct {
	rules   build.Rules
	lane    build.Lane
	sellers int
	takes   time.Duration // on every machine
	first   bool          // no earlier build shows the command's time
	sample  uint32        // the chance of a validation in millionths, or 0 for always
}

// market is a farm that is ready for the build of a setting.
type market struct {
	setting
	genesis  *raftfsm.Genesis
	cluster  build.ID
	snapshot []byte
	buyer    build.ID
	terms    build.Terms
	ids      []build.ID       // of the sellers, the cheapest first
	offers   []build.Register // likewise
	costs    []escrow.Credits // likewise: their true rates

	candidates []build.Candidate // all sellers, as a draw names them
}

func newMarket(s setting) *market {
	m := &market{setting: s}
	m.found()
	f := &farm{Replay: must(raftfsm.Rehearse(m.genesis, nil))}
	f.makeGroupKey()
	f.send(build.AccountID(m.genesis.AdminKey), build.TypeSetPool, &build.SetPool{Name: poolName, Profile: build.Profile{Number: 1}})
	for i, id := range m.ids {
		f.send(id, build.TypeRegister, &m.offers[i])
	}
	if s.lane == build.LaneLottery {
		f.send(m.buyer, build.TypeTickets, &build.BuyTickets{Pool: poolName, Count: 1})
	}
	f.apply()
	m.terms = m.clientsTerms(f.State())
	m.snapshot = f.Snapshot()
	return m
}

// found makes the genesis of a new market, in which each seller is an operator of her own.
func (m *market) found() {
	g := &raftfsm.Genesis{
		Name: "market", Currency: "credits", Simulated: true, Rules: m.rules, Params: build.DefaultParams(), Pools: []build.Pool{defaultPool(m.lane)},
		AdminKey: publicKey("admin"), ClusterKey: publicKey("cluster"), Drop: balance,
	}
	g.Params.AuctioneerFee = buildsize.DefaultAuctioneerFee
	g.Params.LeaseMillis = time.Hour.Milliseconds() // so that no run needs a heartbeat
	g.Params.EpochMillis = 1 << 36                  // of the log, which nobody reads here
	coordinator := publicKey("coordinator")
	g.Coordinators = []build.Coordinator{{ID: build.AccountID(coordinator), Name: "coordinator", Operator: "founder", Key: coordinator, SealKey: sealKey().Bytes()}}
	g.Founders = []raftfsm.Founder{{Key: publicKey("buyer"), Name: "buyer", Role: escrow.Requester}}
	m.buyer = build.AccountID(g.Founders[0].Key)
	for i := range m.sellers {
		name := fmt.Sprintf("seller-%02d", i+1)
		key := publicKey(name)
		id := build.AccountID(key)
		g.Founders = append(g.Founders, raftfsm.Founder{Key: key, Name: name, Role: escrow.Worker})
		g.Operators = append(g.Operators, build.Admit{Operator: name, Members: []build.Member{{Account: id, Machine: name}}})
		m.ids = append(m.ids, id)
		m.candidates = append(m.candidates, build.Candidate{Domain: name, Worker: id})
		m.costs = append(m.costs, lowestRate+(highestRate-lowestRate)*escrow.Credits(i)/escrow.Credits(m.sellers-1))
		m.offers = append(m.offers, build.Register{
			Key: key, Name: name, Pool: poolName, Operator: name, Machine: name, Class: "linux/amd64", Platforms: []string{build.PlatformHost},
			Slots: 1, Stake: stake, Sandbox: build.Sandbox{Profiles: []build.Profile{{Number: 1}}},
		})
	}
	must(0, g.Sign(func(message []byte) ([]byte, error) { return ed25519.Sign(privateKey("admin"), message), nil }))
	m.genesis = g
	m.cluster = g.Digest()
}

// defaultPool returns a pool with the defaults of gavel pool create.
func defaultPool(lane build.Lane) build.Pool {
	p := build.Pool{Name: poolName, Lane: lane, Domain: build.DomainOperator}
	switch lane {
	case build.LaneRate:
		p.Rate = build.DefaultRateRules()
	case build.LaneBatch:
		p.Batch = build.BatchRules{EpochMillis: 10_000, Reserve: buildterms.DefaultMaxPrice, Pricing: auction.PricingVCG}
	case build.LaneLease:
		p.Lease = build.LeaseRules{PeriodMillis: 3_600_000, OpeningMillis: 30_000, EndingMillis: 30_000, Samples: 20, Slots: 5}
	case build.LaneLottery:
		p.Lottery = build.LotteryRules{Price: escrow.One / 2, Rule: auction.TicketAllPay, Lookahead: 2, SlotMillis: 5_000}
	}
	return p
}

// clientsTerms returns the terms that gavel submit signs. The buyer keeps the defaults, unless a long build needs more.
func (m *market) clientsTerms(s *raftfsm.State) build.Terms {
	pool, _ := s.Pool(poolName)
	fees := &m.genesis.Params
	shown := &gavelv1.Pool{Name: poolName, Lane: pool.Lane.String(), Reserve: int64(pool.Batch.Reserve), Rules: wire.Encode(pool), SpotRate: int64(s.SpotRate(pool))}
	info := &gavelv1.InfoResponse{
		Rules: uint32(m.rules), FarmMillis: s.Now(), Pools: []*gavelv1.Pool{shown},
		AuctioneerFee: int64(fees.AuctioneerFee), ValidatorFee: int64(fees.ValidatorFee), UploadFee: int64(fees.UploadFee),
	}
	r := buildterms.Request{
		Action:     action.Action{Root: build.PlatformHost, TimeoutMillis: max(buildterms.DefaultTimeout, 2*m.takes).Milliseconds()},
		Validators: buildterms.DefaultValidators, SamplePPM: m.sample,
	}
	if run := build.DefaultSpotRate * escrow.Credits(m.takes/time.Second); pool.Lane.Auctions() && !pool.PaysByTime() && run > buildterms.DefaultMaxPrice {
		r.MaxPrice = &run
	}
	estimate := buildsize.Estimate{Millis: m.takes.Milliseconds()}
	if m.first {
		estimate = buildsize.FirstBuild(pool, r.Action.TimeoutMillis)
	}
	t := must(r.InPool(info, shown, estimate))
	t.ActionDigest, t.ActionBytes = build.ID{1}, 100
	return *t
}

// farm sends commands to a state machine that checks no signature.
type farm struct {
	*raftfsm.Replay
	index, requests uint64
	queued          []build.Command
}

// send queues a command for the next entry.
func (f *farm) send(by build.ID, kind build.Type, payload wire.Record) {
	c := build.Command{Version: build.Version, Type: kind, Payload: wire.Encode(payload)}
	if kind.Signed() {
		f.requests++
		binary.BigEndian.PutUint64(c.Request[:], f.requests)
		c.Sender, c.ValidUntilMillis = by, f.State().Now()+60_000
	}
	f.queued = append(f.queued, c)
}

// apply applies the queued commands, and returns their outcomes. The farm must accept each.
func (f *farm) apply() []build.Outcome {
	if len(f.queued) == 0 {
		return nil
	}
	f.index++
	outcomes := f.Apply(f.index, wire.Encode(&build.Batch{Commands: f.queued})).Outcomes
	for i, o := range outcomes {
		if o.Code != build.Done {
			panic(fmt.Sprintf("the farm refuses a command %v: %s", f.queued[i].Type, o.Detail))
		}
	}
	f.queued = f.queued[:0]
	return outcomes
}

// wait lets farm time pass.
func (f *farm) wait(millis int64) {
	for ; millis > 0; millis -= 60_000 {
		f.send(build.ID{}, build.TypeTick, &build.Tick{ElapsedMillis: min(millis, 60_000)})
	}
	f.apply()
}

// makeGroupKey lets the only coordinator make the key of the draws.
func (f *farm) makeGroupKey() {
	coordinator := f.State().Genesis().Coordinators[0].ID
	ceremony := f.State().NextCeremony()
	dealing := must(beacon.NewDealing(rand.NewChaCha8([32]byte{}), ceremony, 1))
	deal := must(dealing.Deal([]hpke.PublicKey{must(hpke.NewDHKEMPublicKey(sealKey()))}))
	f.send(coordinator, build.TypeDeal, &build.Deal{Deal: wire.Encode(deal)})
	f.apply()
	f.send(coordinator, build.TypeComplain, &build.Complain{Round: ceremony.Round})
	f.apply()
}

func (m *market) seller(id build.ID) int { return slices.Index(m.ids, id) }

func privateKey(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicKey(name string) []byte { return must(x509.MarshalPKIXPublicKey(privateKey(name).Public())) }

func sealKey() *ecdh.PublicKey {
	seed := sha256.Sum256([]byte("seal"))
	return must(ecdh.X25519().NewPrivateKey(seed[:])).PublicKey()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
