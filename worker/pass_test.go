package worker

import (
	"errors"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// asking is a list of duties with one auction.
func asking(rules build.Rules, farmMillis int64) *gavelv1.Assignments {
	a := auction("a")
	a.Rules = uint32(rules)
	return &gavelv1.Assignments{Registered: true, FarmMillis: farmMillis, Stake: int64(100 * escrow.One), Auctions: []*gavelv1.Auction{a}}
}

// answer does the duties that a list of duties gives the bidder.
func (b *bench) answer(a *gavelv1.Assignments) (err error) {
	for _, d := range b.w.askedBids(nil, a) {
		err = errors.Join(err, d.run(b.t.Context()))
	}
	return err
}

func TestAWorkerThatDeclinesPasses(t *testing.T) {
	for why, change := range map[string]func(*bench, *gavelv1.Assignments){
		"exceeds the reserve": func(_ *bench, a *gavelv1.Assignments) { a.Auctions[0].Reserve = 1_999_999 },
		"is leaving":          func(b *bench, _ *gavelv1.Assignments) { b.w.attendance.leaving.Store(true) },
	} {
		t.Run(why, func(t *testing.T) {
			for rules, want := range map[build.Rules]int{build.RulesFair: 1, build.RulesShared: 0} { // rules 11 know no pass
				b, a := newBench(t, nil), asking(rules, 1100)
				change(b, a)
				if err := b.answer(a); err != nil {
					t.Fatal(err)
				}
				passes, bids := b.farm.of(build.TypePass), b.farm.of(build.TypeBid)
				if len(passes) != want || len(bids) > 0 || !strings.Contains(b.log.String(), why) {
					t.Fatalf("under rules %d: %d passes and %d bids, want %d passes, with the reason in the log", rules, len(passes), len(bids), want)
				}
				if want > 0 && *passes[0].(*build.Pass) != (build.Pass{Build: id("build of a"), Auction: id("a")}) {
					t.Errorf("it sends %+v", passes[0])
				}
			}
		})
	}
}

// A pass that the farm refuses came too late. One that got no answer is sent again, or the auction would wait its whole time.
func TestOnlyALostPassIsRepeated(t *testing.T) {
	for answer, again := range map[error]bool{refusal(build.CodeWrongState): false, errors.New("no answer"): true} {
		b := newBench(t, func(c *Config) { c.Price = nil })
		b.farm.answer = func(build.Type, wire.Record) error { return answer }
		if err := b.answer(asking(build.RulesFair, 1100)); (err != nil) != again {
			t.Errorf("after %v the duty ends with %v", answer, err)
		}
	}
}

// The farm may have the first bid. A pass would then be refused, and otherwise it would throw the bid away.
func TestAStoredBidIsSentAgainAndNotWithdrawn(t *testing.T) {
	b, a := newBench(t, nil), asking(build.RulesFair, 1100)
	first := b.answer(a)
	b.w.attendance.leaving.Store(true)
	if err := errors.Join(first, b.answer(a)); err != nil {
		t.Fatal(err)
	}
	if passes, bids := len(b.farm.of(build.TypePass)), len(b.farm.of(build.TypeBid)); passes != 0 || bids != 2 {
		t.Errorf("%d passes and %d bids", passes, bids)
	}
	b.checkBids("a")
}

// A full worker once passed. The search for attacks found that a dearer rival then gained by answering late.
func TestAFullWorkerBidsWhereAnAuctionCanCloseEarly(t *testing.T) {
	for rules, want := range map[build.Rules]int{build.RulesFair: 1, build.RulesShared: 0} {
		b, a := newBench(t, nil), asking(rules, 1100)
		a.Leases = []*gavelv1.Lease{b.assignment("l", true)}
		if err := b.answer(a); err != nil {
			t.Fatal(err)
		}
		if bids, passes := len(b.farm.of(build.TypeBid)), len(b.farm.of(build.TypePass)); bids != want || passes > 0 {
			t.Errorf("under rules %d: %d bids and %d passes, want %d bids", rules, bids, passes, want)
		}
	}
}
