package worker

import (
	"testing"

	"gavel/raftfsm/build"
)

func TestIsolatedResultIsNotSoldAgain(t *testing.T) {
	b := newBench(t, sellsFinished)
	first := b.assignment("first", false)
	first.Isolated = true
	if err := b.w.workshop.serve(t.Context(), b.parsed(first)); err != nil {
		t.Fatal(err)
	}
	a, _ := b.auctionFor("second")
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	b.checkBids("second")
	if opened := b.farm.of(build.TypeReveal)[0].(*build.Reveal); opened.Result != (build.ID{}) {
		t.Errorf("the bid offers a finished result: %+v", opened)
	}
}
