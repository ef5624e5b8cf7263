package build_test

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// exampleFarm takes one build through the real transitions, for the worked examples of verdict.go and settle.go. It has the
// default pool of a new market. It stands in for package raftfsm, which checks the signatures.
type exampleFarm struct {
	env     *build.Env
	build   *build.Build
	names   map[build.ID]string
	workers []*build.Worker
}

var requester, auctioneer, treasury = build.ID{101}, build.ID{102}, build.ID{103}

// The example's build declares 10 seconds, and takes 12.
const declaredMillis, runMillis = 10_000, 12_000

// exampleBuild runs a build until it is settled. ann bids 0.005 credits a second and bob bids 0.01, so ann builds.
// Two validators are drawn. Each run of ann writes annsOutput, and each run of another worker writes "hello".
func exampleBuild(annsOutput string) *exampleFarm {
	f := newExampleFarm("ann", "bob", "cid", "dee", "eve", "fay")
	f.submit()
	f.auction(5_000, 10_000)
	for range 4 { // the builder, the validators, the recheck and the panel; a round without assignments does nothing
		f.runRound(annsOutput)
		f.advance()
	}
	uploader := &f.build.Attempts[f.build.Uploader]
	done(f.build.Stored(f.env, &build.Vouched{Lease: uploader.Lease(f.build.ID), Digest: uploader.Result()}))
	return f
}

func newExampleFarm(workers ...string) *exampleFarm {
	params := build.DefaultParams()
	params.AuctioneerFee = 10_000
	pool := &build.Pool{Name: "spot", Lane: build.LaneSpot, Domain: build.DomainOperator}
	f := &exampleFarm{names: map[build.ID]string{}}
	find := func(id build.ID) *build.Worker { return f.workers[id[0]-1] }
	f.env = &build.Env{
		Rules: build.NewestRules, Now: 1, Params: &params, Farm: &params, Ledger: escrow.New(build.ID{}), Treasury: treasury,
		Pool:         pool.Under(build.NewestRules),
		Market:       build.NewMarket(build.ID{}, "spot"),
		Coordinators: []build.Coordinator{{ID: auctioneer, Operator: "farm"}},
		Worker:       find,
		Peek:         find,
		Workers:      func() []*build.Worker { return f.workers },
		Unbonding:    func(build.ID) escrow.Credits { return 0 },
		Touch:        func() {},
	}
	f.open(requester, escrow.Requester, "requester")
	f.open(auctioneer, escrow.Coordinator, "auctioneer")
	f.open(treasury, escrow.Treasury, "treasury")
	for i, name := range workers {
		id := build.ID{byte(i + 1)}
		f.open(id, escrow.Worker, name)
		check(f.env.Ledger.StakeDeposit(escrow.TransferID{id[0], 1}, id, 100*escrow.One))
		f.workers = append(f.workers, &build.Worker{ID: id, Name: name, Pool: "spot", Operator: name, Platforms: []string{build.PlatformHost}, Slots: 1})
	}
	return f
}

// open makes an account with 100 credits.
func (f *exampleFarm) open(id build.ID, role escrow.Role, name string) {
	f.names[id] = name
	check(f.env.Ledger.Open(id, role, name))
	check(f.env.Ledger.Mint(escrow.TransferID{id[0]}, id, 100*escrow.One))
}

func (f *exampleFarm) submit() {
	terms := &build.Terms{
		Pool: "spot", Platform: build.PlatformHost, TimeoutMillis: 60_000, DeadlineMillis: 60_000, Validators: 2, SamplePPM: 1_000_000,
		Size: build.Size{Millis: declaredMillis, CPUMillis: 1000},
	}
	pool := f.env.Pool
	terms.Reserve = pool.Rate.Most(terms)
	terms.Value = auction.Constant(terms.Reserve)
	terms.Budget = pool.LeastBudget(f.env.Farm, terms)
	done(build.Acceptable(f.env, requester, "", terms))
	f.env.Params = f.env.Farm.For(pool, terms)
	f.build = build.Take(f.env, requester, "", [16]byte{}, terms, 1)
	f.names[build.EscrowID(f.build.ID)] = "escrow"
	f.build.Dispatch(nil)
	f.advance()
}

// auction lets the first workers bid at these rates, and all others pass. A bid is the price of the declared size.
func (f *exampleFarm) auction(rates ...escrow.Credits) {
	b, e, id := f.build, f.env, f.build.Auction()
	var prices []escrow.Credits
	for _, rate := range rates {
		prices = append(prices, e.Pool.Rate.Cost(rate, b.Terms.Size, declaredMillis))
	}
	for i, w := range f.workers {
		if i >= len(prices) {
			done(b.Pass(e, w, &build.Pass{Auction: id}))
			continue
		}
		sealed := build.BidCommitment(e.Cluster, id, w.ID, prices[i], 0, build.ID{}, build.ID{})
		done(b.Bid(e, w, &build.PlaceBid{Auction: id, Commitment: sealed}))
	}
	for i, price := range prices {
		done(b.Reveal(e, f.workers[i].ID, &build.Reveal{Auction: id, Price: price}))
	}
	f.advance()
}

// advance does what the coordinators would do next: they draw, run the auction, and let the pause before a panel pass.
func (f *exampleFarm) advance() {
	b, e := f.build, f.env
	for {
		if demand, due := b.Demand(e.Pool.Lane); due {
			b.Drawn(e, demand, [48]byte{1}, sha256.Sum256([]byte(demand.Purpose)))
		} else if act, due := b.Act(); due {
			done(b.Perform(e, auctioneer, &build.Auctioneer{Auction: b.Auction(), Act: act}))
		} else if b.State == build.Panel && !b.Panelled {
			e.Now = max(e.Now, b.Deadline)
			b.Expire(e)
		} else {
			return
		}
	}
}

// runRound lets each worker that has an assignment commit to a result, and reveals the results if the round is complete.
func (f *exampleFarm) runRound(annsOutput string) {
	b, e := f.build, f.env
	opening := func(worker build.ID) build.Opening {
		if f.names[worker] == "ann" {
			return openingOf(annsOutput)
		}
		return openingOf("hello")
	}
	sealed := wire.Encode(&build.Lodgement{Sealed: [][]byte{{1}}})
	running := slices.DeleteFunc(slices.Clone(b.Attempts), func(a build.Attempt) bool { return !a.Active() })
	for _, a := range running {
		done(b.Start(e, a.Worker, a.Lease(b.ID)))
	}
	e.Now += runMillis
	for _, a := range running {
		result, lease := opening(a.Worker), a.Lease(b.ID)
		done(b.Commit(e, a.Worker, &build.Commit{Lease: lease, Commitment: result.Commitment(e.Cluster, a.Worker, b.ID), Lodged: sealed}))
	}
	for _, a := range b.OpenNow() {
		done(b.Open(e, &build.OpeningOf{Lease: a.Lease(b.ID), Opening: opening(a.Worker)}))
	}
}

// openingOf returns the result of a command that has written one file.
func openingOf(content string) build.Opening {
	file := build.Output{Path: "out", Type: build.OutputFile, Digest: sha256.Sum256([]byte(content)), Size: uint64(len(content))}
	manifest := build.Manifest{Status: build.StatusExited, Outputs: []build.Output{file}}
	return build.Opening{Summary: manifest.Summarise(), Work: build.Work{Millis: runMillis}}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func done(out build.Outcome) {
	if out.Code != build.Done {
		panic(fmt.Sprintf("the farm has refused a step: %s", out.Detail))
	}
}
