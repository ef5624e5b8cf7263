package scenarios

import (
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A builder commits the right result and never uploads it. A validator is asked next,
// uploads, and earns the upload fee. The builder pays that fee, and not the requester.
func TestWithheldUploadIsNotPaidInFull(t *testing.T) {
	earned, paid := playUpload(t, false)
	earnedLess, paidMore := playUpload(t, true)
	if earnedLess >= earned {
		t.Errorf("a builder that uploads earns %v credits, one that withholds its upload %v", earned, earnedLess)
	}
	if paidMore > paid {
		t.Errorf("the requester pays %v credits where the builder uploads, %v where it withholds its upload", paid, paidMore)
	}
}

// playUpload takes a build to its end and says what its builder earned and what its
// requester paid.
func playUpload(t *testing.T, withheld bool) (earned, paid escrow.Credits) {
	f, money := spot(t)
	builder := build.AccountID(f.workers[0])
	had := f.balance(builder)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...) // worker 0 is the cheapest
	f.run(id, honest)
	if withheld {
		f.tick(5_000) // its assignment lapses, and the next holder is asked
	}
	f.deliver(id)
	if b := f.build(id); b.Verdict != build.Agreed {
		t.Fatalf("the build ended %v: %s", b.Verdict, b.Reason)
	}
	f.same()
	return f.balance(builder) - had, f.left(0, money)
}
