package scenarios

import (
	"errors"
	"slices"
	"testing"

	"gavel/internal/assurance"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// check is what coordinators find of a build whose uploader has delivered.
func (f *farm) check(id ID, lacking ...uint32) *build.Checked {
	b := f.build(id)
	v := build.Vouched{Build: id, Lease: b.Attempts[b.Uploader].Lease(id), Digest: b.Delivered}
	return &build.Checked{Vouched: v, Attempts: uint32(len(b.Attempts)), Lacking: lacking}
}

// checked is a check that two coordinators have signed.
func (f *farm) checked(m *build.Checked) build.Command {
	for _, c := range f.genesis.Coordinators[:2] {
		m.Vouches = append(m.Vouches, build.Vouch{Coordinator: c.ID, Signature: f.sign(c.Key, m.Signed(f.state().Cluster()))})
	}
	return f.command(nil, build.TypeStored, m)
}

// storedWithSomeLacking stores a build's result. Where salted digests are checked, one in five is wrong.
func (f *farm) storedWithSomeLacking(b *build.Build) build.Command {
	pool, _ := f.state().Pool(b.Terms.Pool)
	salted := b.Salted(pool)
	if len(salted) == 0 {
		return f.vouch(build.TypeStored, b.ID, b.Attempts[b.Uploader].Lease(b.ID), b.Delivered, 2)
	}
	return f.checked(f.check(b.ID, slices.DeleteFunc(salted, func(i uint32) bool { return i == b.Uploader || b.Attempts[i].Commitment[0]%5 > 0 })...))
}

func TestWhoLackedTheBytesIsFinedAndConfirmsNothing(t *testing.T) {
	const fee, fine, price = credit, 4 * credit, secondPay
	for name, c := range map[string]struct {
		lacking []uint32
		net     [3]escrow.Credits // of builder and validators, without the upload's fee
		two     error             // what an order of two validators gets
	}{
		"nobody":          {nil, [3]escrow.Credits{price, fee, fee}, nil},
		"a validator":     {[]uint32{2}, [3]escrow.Credits{price, fee, -fine}, assurance.ErrTooFew},
		"both validators": {[]uint32{1, 2}, [3]escrow.Credits{price, -fine, -fine}, assurance.ErrNotRebuilt},
		"the builder":     {[]uint32{0}, [3]escrow.Credits{-fine, fee, fee}, assurance.ErrTooFew},
	} {
		t.Run(name, func(t *testing.T) {
			f, before := spot(t)
			log := f.certify()
			id := f.submit(0, f.terms(build.LaneSpot))
			f.auctioned(id, bids(8)...)
			f.run(id, honest)
			if slices.Contains(c.lacking, 0) { // it has nothing to upload
				f.tick(f.genesis.Params.LeaseMillis + 1)
				c.net[0], c.net[1] = c.net[0]-f.genesis.Params.UploadFee, c.net[1]+f.genesis.Params.UploadFee
			}
			f.must(f.checked(f.check(id, c.lacking...)))
			b := f.build(id)
			for i, want := range c.net {
				if got := gained(b, b.Attempts[i].Worker); got != want {
					t.Errorf("seat %d gets %v, want %v", i, got, want)
				}
			}
			if got, want := f.left(0, before), price+2*fee+credit/10; got != want {
				t.Errorf("the requester pays %v, want %v as for any build", got, want)
			}
			a := b.Assurance()
			if err := a.Meets(assurance.Order{Validators: 2}); !errors.Is(err, c.two) || a.Confirmations != 2-len(c.lacking) || len(b.Agreeing()) != 3-len(c.lacking) {
				t.Errorf("%+v, agreeing %v: %v, want %v", a, b.Agreeing(), err, c.two)
			}
			terms := b.Terms
			terms.Cached = true
			if b.Answers(&terms, false) != (c.two == nil) {
				t.Errorf("the cache answers: %t", c.two != nil)
			}
			f.judgedAgain(log, id)
			f.same()
		})
	}
}

func TestAPanelSeatThatLackedTheBytesPaysNoDispute(t *testing.T) {
	f, _ := spot(t)
	log := f.certify()
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	f.run(id, func(_ int, a *build.Attempt) (string, build.Status) {
		if a.Round != build.RoundPanel && a.Seat == 2 {
			return "forged", build.StatusExited
		}
		return "right", build.StatusExited
	})
	last := len(f.build(id).Attempts) - 1
	f.refused(build.CodeMalformed, f.checked(f.check(id, 2))) // it has another result
	f.refused(build.CodeMalformed, f.checked(f.check(id, 3))) // a recheck
	f.must(f.checked(f.check(id, uint32(last))))
	b := f.build(id)
	if b.Verdict != build.Judged || gained(b, b.Attempts[last].Worker) != -4*credit || gained(b, b.Attempts[last-1].Worker) != credit || b.Assurance().Meets(assurance.Order{Validators: 2}) != nil {
		t.Errorf("%v: the seat gets %v, its neighbour %v; %+v", b.Verdict, gained(b, b.Attempts[last].Worker), gained(b, b.Attempts[last-1].Worker), b.Assurance())
	}
	f.judgedAgain(log, id)
}

// Silence costs four fees, and under rules 9 the time until the limit.
func TestACopiedDigestCostsNoLessThanSilence(t *testing.T) {
	copyDigest(t, build.RulesAssured, 20*10_020)
	copyDigest(t, build.NewestRules, 4*20*70)
}

func copyDigest(t *testing.T, rules build.Rules, silence escrow.Credits) {
	f := rateFarm(t, farmOptions{under: rules}, risingRates(8)...)
	log, terms := f.certify(), f.sized(50)
	id := f.submit(0, terms)
	for range 2 { // the builder, then the validators
		f.duties()
		f.runRound(id, slices.DeleteFunc(slices.Clone(f.build(id).Attempts), func(a build.Attempt) bool { return !a.Active() }), 50, takes(50))
	}
	f.open()
	f.must(f.checked(f.check(id, 1)))
	if b := f.build(id); gained(b, b.Attempts[1].Worker) != -silence || gained(b, b.Attempts[2].Worker) <= 0 {
		t.Errorf("silence costs %v, and the transfers are %+v", silence, b.Transfers)
	}
	f.judgedAgain(log, id)
}

func TestAFalseCheckIsRefused(t *testing.T) {
	f, _ := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	f.run(id, honest)
	f.refused(build.CodeNoMatch, f.checked(f.check(id, 0))) // the uploader
	f.refused(build.CodeMalformed, f.checked(f.check(id, 2, 1)))
	f.refused(build.CodeMalformed, f.checked(f.check(id, 3)))
	early := f.check(id)
	early.Attempts = 1 // as before a build is validated after all
	f.refused(build.CodeStale, f.checked(early))
	for _, change := range []func(*build.Checked){
		func(m *build.Checked) { m.Lacking = []uint32{1} },
		func(m *build.Checked) { m.Lacking = nil },
		func(m *build.Checked) { m.Attempts, m.Lacking = 0, nil },
	} {
		m := f.check(id, 2)
		f.checked(m)
		change(m)
		f.refused(build.CodeQuorum, f.command(nil, build.TypeStored, m))
	}
	if b := f.build(id); b.State == build.Settled || slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.LackedBytes }) {
		t.Errorf("a refused check has changed the build: %+v", b)
	}
}

func TestEarlierRulesKnowNoCheck(t *testing.T) {
	f, _ := spotUnder(t, build.RulesGuarded)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	f.run(id, honest)
	f.refused(build.CodeMalformed, f.checked(f.check(id, 1)))
}
