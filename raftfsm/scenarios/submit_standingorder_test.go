package scenarios

import (
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const orderLife = 3_600_000

// orderOf is an order that covers f.terms. A total of 0 is for a private pool.
func orderOf(total escrow.Credits) *build.OpenOrder {
	return &build.OpenOrder{LifeMillis: orderLife, Order: build.StandingOrder{
		Pool: "pool", Validators: 2, SamplePPM: 1_000_000, MaxPrice: min(total, 10*credit), Total: total,
	}}
}

func (f *farm) submitFor(order ID, t build.Terms) build.Command {
	return f.command(f.genesis.Coordinators[0].Key, build.TypeSubmitFor, &build.SubmitFor{Order: order, Terms: t})
}

func (f *farm) revokeOrder(by []byte, order ID) build.Command {
	return f.command(by, build.TypeRevokeOrder, &build.RevokeOrder{Order: order})
}

func TestOrdersAreRefused(t *testing.T) {
	f, _ := spot(t)
	owner := f.requesters[0]
	for cause, change := range map[string]func(*build.OpenOrder){
		"no pool":       func(m *build.OpenOrder) { m.Order.Pool = "other" },
		"with --total":  func(m *build.OpenOrder) { m.Order.Total = 0 },
		"omit --early":  func(m *build.OpenOrder) { m.Order.Early = true },
		"366 days":      func(m *build.OpenOrder) { m.LifeMillis = build.MaxOrderMillis + 1 },
		"0 validators":  func(m *build.OpenOrder) { m.Order.Validators = 0 },
		"sampling rate": func(m *build.OpenOrder) { m.Order.SamplePPM = 0 },
		"token name":    func(m *build.OpenOrder) { m.Order.Name = "a b" },
	} {
		m := orderOf(100 * credit)
		change(m)
		f.refusedFor(cause, f.command(owner, build.TypeOpenOrder, m))
	}
	f.refusedFor("only a requester", f.command(f.workers[0], build.TypeOpenOrder, orderOf(100*credit)))
	named := orderOf(100 * credit)
	named.Order.Name = "laptop"
	order := f.must(f.command(owner, build.TypeOpenOrder, named))
	f.refused(build.CodeExists, f.command(owner, build.TypeOpenOrder, named))

	f.must(f.platformRow("Pool", "*", build.MeansIgnore, "")) // so the table routes to no other pool
	for cause, change := range map[string]func(*build.Terms){
		"is for pool":        func(t *build.Terms) { t.Pool = "other" },
		"2 validators":       func(t *build.Terms) { t.Validators = 1 },
		"sampling rate":      func(t *build.Terms) { t.SamplePPM-- },
		"log key differs":    func(t *build.Terms) { t.LogKey[0]++ },
		"before the verdict": func(t *build.Terms) { t.Provisional = true },
		"no answers":         func(t *build.Terms) { t.Builder = build.AccountID(f.workers[0]) },
		"no priority":        func(t *build.Terms) { t.Priority = 1 },
		"value at risk":      func(t *build.Terms) { t.ValueAtRisk = 1 },
		"a maximum price":    func(t *build.Terms) { t.Reserve++; t.Value = auction.Constant(t.Reserve) },
		"allows a budget":    func(t *build.Terms) { t.Budget++ },
	} {
		terms := f.terms(build.LaneSpot)
		change(&terms)
		f.refusedFor(cause, f.submitFor(order, terms))
	}
	for _, sender := range [][]byte{owner, f.admin, f.workers[0]} {
		f.refusedFor("only a coordinator", f.command(sender, build.TypeSubmitFor, &build.SubmitFor{Order: order, Terms: f.terms(build.LaneSpot)}))
	}
	coordinator := f.genesis.Coordinators[1].Key
	f.refusedFor("only the build's requester", f.command(coordinator, build.TypeCancel, &build.Cancel{Build: f.submit(0, f.terms(build.LaneSpot))}))
	f.refused(build.CodeNotAllowed, f.revokeOrder(coordinator, order))
	f.refused(build.CodeNotAllowed, f.revokeOrder(f.requesters[1], order))
	f.must(f.revokeOrder(f.admin, order))
	f.refusedFor("was revoked", f.submitFor(order, f.terms(build.LaneSpot)))

	second := f.must(f.command(owner, build.TypeOpenOrder, named)) // the name is free again
	id := build.AccountID(owner)
	f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: id, Key: id}))
	f.refusedFor("was revoked", f.submitFor(second, f.terms(build.LaneSpot)))
	f.same()
}

// A coordinator that takes over from another sends the same request with a later deadline.
func TestRequestOfAnOrderIsTheSameAtEveryCoordinator(t *testing.T) {
	f, _ := spot(t)
	order, terms := f.must(f.command(f.requesters[0], build.TypeOpenOrder, orderOf(100*credit))), f.terms(build.LaneSpot)
	first := f.submitFor(order, terms)
	terms.DeadlineMillis--
	key := f.genesis.Coordinators[1].Key
	again := f.command(key, build.TypeSubmitFor, &build.SubmitFor{Order: order, Terms: terms})
	again.Request = first.Request
	again.Signature = f.sign(key, again.SigningBytes(f.state().Cluster()))
	if a, b := f.must(first), f.must(again); a != b {
		t.Errorf("the request made builds %x and %x", a, b)
	}
	if n := f.probe().Internals().RequestsBySender[first.Sender]; n != 0 {
		t.Errorf("%d requests count against the coordinator", n)
	}
}

// The oracle is the owner's balance: it lacks exactly what the order has held and spent.
func TestOrderNeverExceedsItsTotal(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			const drop = 1000 * credit
			f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 7, slots: 16, replicas: 2, drop: drop, stake: 500 * credit, seed: seed})
			terms := f.terms(build.LaneSpot)
			total, owner := 2*terms.Budget+escrow.Credits(f.rng.Int64N(int64(terms.Budget))), build.AccountID(f.requesters[0])
			open := f.command(f.requesters[0], build.TypeOpenOrder, orderOf(total))
			order, refusals := f.must(open), 0
			var live []ID
			for step := range 150 {
				switch n := f.rng.IntN(8); {
				case n < 4:
					out := f.send(f.submitFor(order, f.terms(build.LaneSpot)))[0]
					if out.Code == build.Done {
						live = append(live, out.Subject)
					} else {
						refusals++
						if out.Code != build.CodeFunds || drop-f.balance(owner)+terms.Budget <= total {
							t.Fatalf("step %d: refused although the total has room: %s", step, out.Detail)
						}
					}
				case n == 4:
					f.snapshotRestore(1)
				case len(live) == 0:
					f.send(open) // somebody has recorded it
				case n == 5:
					f.must(f.command(f.genesis.Coordinators[2].Key, build.TypeCancel, &build.Cancel{Build: live[0]}))
				default:
					f.auctioned(live[0], 1e6, escrow.Credits(1e6+f.rng.Int64N(2e6)), 3e6, 4e6, 5e6, 6e6, 7e6)
					f.run(live[0], func(int, *build.Attempt) (string, build.Status) { return "same", build.StatusExited })
					f.deliver(live[0])
					if b := f.build(live[0]); !b.Verified() || b.Requester != owner || b.Order != order {
						t.Fatalf("step %d: the build is %v, of %x under %x", step, b.Verdict, b.Requester, b.Order)
					}
					for _, id := range live[1:] { // their auctions have gone on meanwhile
						f.send(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
					}
				}
				live = slices.DeleteFunc(live, func(id ID) bool { return f.build(id).State == build.Settled })
				o, _ := f.state().StandingOrder(order)
				if gone := drop - f.balance(owner); o.Held+o.Spent != gone || gone > total || o.Held != escrow.Credits(len(live))*terms.Budget || int(o.Builds) != len(live) {
					t.Fatalf("step %d: the owner lacks %v of at most %v, with %d builds; the order is %+v", step, gone, total, len(live), o)
				}
				check(t, f.state().Ledger().Check())
				f.same()
			}
			if o, _ := f.state().StandingOrder(order); refusals == 0 || o.Total-o.Spent >= terms.Budget {
				t.Errorf("the total did not run out: %d refusals, %+v", refusals, o)
			}
		})
	}
}

func TestOnlyAnEarlyOrderHasGrace(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 4, replicas: 2})
	early := orderOf(0)
	early.Order.Early = true
	open := func(m *build.OpenOrder) ID { return f.must(f.command(f.requesters[0], build.TypeOpenOrder, m)) }
	plain, expiring, revoked := open(orderOf(0)), open(early), open(early)
	terms := f.terms(build.LaneHouse)
	f.must(f.revokeOrder(f.requesters[0], revoked))
	f.wallAt(orderLife)
	f.refusedFor("has expired", f.submitFor(plain, terms))
	terms.Provisional = true
	id := f.must(f.submitFor(revoked, terms))
	f.must(f.revokeOrder(f.requesters[0], revoked)) // does not extend the grace
	f.wallAt(build.OrderGraceMillis)
	f.snapshotRestore(1)
	f.refusedFor("was revoked", f.submitFor(revoked, terms)) // the order stays for its build
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: f.must(f.submitFor(expiring, terms))}))
	f.wallAt(orderLife + build.OrderGraceMillis)
	if left := f.state().StandingOrders(build.AccountID(f.admin)); len(left) > 0 {
		t.Errorf("orders stay: %+v", left)
	}
	f.same()
}

func TestThousandsOfOrdersComeAndGo(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 1, replicas: 2})
	owner := f.requesters[0]
	kept := f.must(f.command(owner, build.TypeOpenOrder, orderOf(0)))
	for n := range 2000 {
		f.must(f.revokeOrder(owner, f.must(f.command(owner, build.TypeOpenOrder, orderOf(0)))))
		if n%300 == 0 {
			f.snapshotRestore(1)
			f.wallAt(int64(n))
		}
	}
	if _, ok := f.state().StandingOrder(kept); !ok || len(f.state().StandingOrders(build.AccountID(owner))) != maxOrdersEach {
		t.Errorf("the account must have %d orders, with the valid one", maxOrdersEach)
	}
	for range maxOrdersEach - 1 {
		f.must(f.command(owner, build.TypeOpenOrder, orderOf(0)))
	}
	f.refused(build.CodeBusy, f.command(owner, build.TypeOpenOrder, orderOf(0)))
	f.must(f.command(f.requesters[1], build.TypeOpenOrder, orderOf(0)))
	f.same()
}

func TestOrderEndsWithItsJob(t *testing.T) {
	f, _ := spot(t)
	job := f.jobOf(f.must(f.addCIRule()), 0)
	job.Isolated = true
	f.must(f.startJob(job, 2))
	order := f.must(f.command(job.Key, build.TypeOpenOrder, orderOf(100*credit)))
	if o, _ := f.state().StandingOrder(order); o.UntilWallMillis != o.OpenedWallMillis+jobLife {
		t.Errorf("the order outlasts its job: %+v", o)
	}
	id := f.must(f.submitFor(order, f.terms(build.LaneSpot)))
	if !f.build(id).Isolated {
		t.Error("the build is not isolated")
	}
	f.must(f.command(job.Key, build.TypeEndJob, &build.EndJob{}))
	f.refusedFor("was revoked", f.submitFor(order, f.terms(build.LaneSpot)))
	f.refusedFor("has ended", f.command(job.Key, build.TypeOpenOrder, orderOf(100*credit)))
	f.must(f.command(job.Key, build.TypeCancel, &build.Cancel{Build: id}))
	f.wallAt(f.probe().Internals().WallMillis + jobGraceMillis)
	if _, stays := f.state().StandingOrder(order); stays {
		t.Error("the order outlasts its job's account")
	}
	f.same()
}

func TestOrdersAreUnknownUnderEarlierRules(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 1, replicas: 1, under: build.RulesGuarded})
	for kind, payload := range map[build.Type]wire.Record{build.TypeOpenOrder: orderOf(0), build.TypeRevokeOrder: &build.RevokeOrder{}, build.TypeSubmitFor: &build.SubmitFor{}} {
		for _, sender := range [][]byte{f.requesters[0], f.genesis.Coordinators[0].Key, f.admin, f.workers[0]} {
			f.refused(f.send(f.command(sender, 999, payload))[0].Code, f.command(sender, kind, payload))
		}
	}
}

// Coordinators finish the direct answers of a CI job that has ended: they submit, cancel, hurry and refute.
func TestDirectAnswersOfAnEndedJobGetTheirVerdict(t *testing.T) {
	f := houseFarm(t, 0, 4)
	add := &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: build.AccountID(f.requesters[0]), LifeMillis: jobLife}}
	job := f.jobOf(f.must(f.command(f.admin, build.TypeCIRule, add)), 0)
	f.must(f.command(job.Key, build.TypeReserveToken, &job.TokenUse))
	f.must(f.startJob(job, 2))
	early := orderOf(0)
	early.Order.Early = true
	order := f.must(f.command(job.Key, build.TypeOpenOrder, early))
	f.must(f.command(job.Key, build.TypeEndJob, &build.EndJob{}))

	coordinator := f.genesis.Coordinators[1].Key
	f.must(f.command(coordinator, build.TypeCancel, &build.Cancel{Build: f.must(f.submitFor(order, f.namedTerms(1)))}))
	id := f.must(f.submitFor(order, f.namedTerms(0)))
	w, lease := f.startBuilder(id)
	f.refused(build.CodeNotAllowed, f.commitRun(w, id, lease, "t", "t"))
	o := result("right", build.StatusExited)
	o.Rows = []ID{build.RowDigest(rowAction, manifestOf("right"))}
	f.must(f.commitCommand(w, id, lease, o))
	f.duties()
	f.wallAt(f.probe().Internals().WallMillis + 2*jobGraceMillis) // the build keeps the account open
	f.snapshotRestore(1)
	f.wantBacklog("drawn", 2, 0)
	f.must(f.hurry(coordinator, id))
	f.wantBacklog("hurried", 0, 2)
	f.finishedShift(id, allHave("right"))

	f.wallAt(f.probe().Internals().WallMillis + 2*jobGraceMillis)
	if _, stays := f.state().StandingOrder(order); stays {
		t.Error("the order outlasts its job's account")
	}
	f.must(f.command(coordinator, build.TypeRefuteAnswer, f.refutation(id, nil)))
	f.wantRecord(3, 1)
	f.same()
}
