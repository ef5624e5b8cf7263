package build_test

import (
	"crypto/sha256"
	"fmt"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// exampleFarm takes one build through the real transitions, for the worked examples of verdict.go and settle.go. It has a
// spot pool with the default parameters and the newest rules. It stands in for package raftfsm, which checks the signatures.
type exampleFarm struct {
	env     *build.Env
	build   *build.Build
	names   map[build.ID]string
	workers []*build.Worker
}

var requester, auctioneer, treasury = build.ID{101}, build.ID{102}, build.ID{103}

// exampleBuild runs a build that is worth 10 credits until it is settled. ann bids 3 credits and bob bids 5, so ann builds.
// Two validators are drawn. Each run of ann writes annsOutput, and each run of another worker writes "hello".
func exampleBuild(annsOutput string) *exampleFarm {
	f := newExampleFarm("ann", "bob", "cid", "dee", "eve", "fay")
	f.submit()
	f.auction(3*escrow.One, 5*escrow.One)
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
	f := &exampleFarm{names: map[build.ID]string{}}
	find := func(id build.ID) *build.Worker { return f.workers[id[0]-1] }
	f.env = &build.Env{
		Rules: build.NewestRules, Now: 1, Params: &params, Farm: &params, Ledger: escrow.New(build.ID{}), Treasury: treasury,
		Pool:         &build.Pool{Name: "spot", Lane: build.LaneSpot, Domain: build.DomainOperator},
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
	const reserve = 10 * escrow.One
	terms := &build.Terms{
		Pool: "spot", Platform: build.PlatformHost, TimeoutMillis: 60_000, DeadlineMillis: 60_000, Validators: 2, SamplePPM: 1_000_000,
		Reserve: reserve, Value: auction.Constant(reserve), Budget: 25 * escrow.One,
	}
	done(build.Acceptable(f.env, requester, "", terms))
	f.build = build.Take(f.env, requester, "", [16]byte{}, terms, 1)
	f.names[build.EscrowID(f.build.ID)] = "escrow"
	f.build.Dispatch(nil)
	f.advance()
}

// auction lets the first workers bid these prices, and all others pass.
func (f *exampleFarm) auction(prices ...escrow.Credits) {
	b, e, id := f.build, f.env, f.build.Auction()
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
			e.Now = b.Deadline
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
	for _, a := range b.Attempts {
		if !a.Active() {
			continue
		}
		result, lease := opening(a.Worker), a.Lease(b.ID)
		done(b.Start(e, a.Worker, lease))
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
	return build.Opening{Summary: manifest.Summarise()}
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
