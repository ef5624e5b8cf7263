package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

func draftToResume() *draft {
	return &draft{
		order: &Order{},
		terms: &build.Terms{Pool: "default", ActionDigest: build.ID{1}, Validators: 2, SamplePPM: draw.PPM},
		info:  &gavelv1.InfoResponse{FarmMillis: 1000},
	}
}

func TestABuildIsResumedOnlyIfTheFarmShowsThatItFits(t *testing.T) {
	account := build.ID{9}
	ended := func(b *gavelv1.Build, verdict build.State) {
		b.State, b.Verdict, b.Delivered = build.Settled.String(), verdict.String(), true
	}
	for name, c := range map[string]struct {
		change func(*draft, *gavelv1.Build)
		want   bool
	}{
		"it runs":           {func(*draft, *gavelv1.Build) {}, true},
		"another account":   {func(_ *draft, b *gavelv1.Build) { b.Requester = make([]byte, 32) }, false},
		"other inputs":      {func(d *draft, _ *gavelv1.Build) { d.terms.ActionDigest[0]++ }, false},
		"another pool":      {func(_ *draft, b *gavelv1.Build) { b.Pool = "cheap" }, false},
		"fewer validators":  {func(_ *draft, b *gavelv1.Build) { b.Validators = 1 }, false},
		"it has passed":     {func(_ *draft, b *gavelv1.Build) { ended(b, build.Agreed) }, true},
		"the cache has it":  {func(d *draft, b *gavelv1.Build) { ended(b, build.Agreed); d.terms.Cached = true }, false},
		"it was cancelled":  {func(_ *draft, b *gavelv1.Build) { ended(b, build.Cancelled) }, false},
		"its runs differ":   {func(_ *draft, b *gavelv1.Build) { ended(b, build.NonDeterministic) }, false},
		"nobody checked it": {func(_ *draft, b *gavelv1.Build) { ended(b, build.Unsampled) }, false},
		"a sample was asked": {func(d *draft, b *gavelv1.Build) {
			ended(b, build.Unsampled)
			d.terms.SamplePPM, d.terms.Cached = draw.PPM/2, true
		}, true},
		"it was withdrawn": {func(_ *draft, b *gavelv1.Build) { ended(b, build.Agreed); b.WithdrawnBy = []byte{1} }, false},
		"it was too slow":  {func(_ *draft, b *gavelv1.Build) { ended(b, build.Agreed); b.Status = buildsize.Stopped }, false},
		"it is old": {func(d *draft, b *gavelv1.Build) {
			ended(b, build.Agreed)
			d.info.FarmMillis += resumeWithin.Milliseconds()
		}, false},
	} {
		d, action := draftToResume(), build.ID{1}
		b := &gavelv1.Build{Requester: account[:], ActionDigest: action[:], Pool: "default", Validators: 2, State: build.Running.String()}
		c.change(d, b)
		if got := d.canResume(account, b); got != c.want {
			t.Errorf("%s: resumed is %t", name, got)
		}
	}
}

func TestTheDigestOfAnOrderHasWhatTheUserAskedFor(t *testing.T) {
	want := draftToResume().digest()
	for name, change := range map[string]func(*draft){
		"inputs":     func(d *draft) { d.terms.ActionDigest[0]++ },
		"--vary":     func(d *draft) { d.terms.Vary = build.VaryClock },
		"--warm":     func(d *draft) { d.terms.Warm = []string{".cache"} },
		"--verify":   func(d *draft) { d.order.SamplePPM = 5 },
		"no rebuild": func(d *draft) { d.order.Once = true },
		"--cache":    func(d *draft) { d.order.Cached = true },
		"a price":    func(d *draft) { d.order.MaxPrice = new(escrow.Credits(0)) },
	} {
		d := draftToResume()
		change(d)
		if d.digest() == want {
			t.Errorf("an order with other %s has the same digest", name)
		}
	}
	later := draftToResume()
	later.terms.DeadlineMillis, later.terms.Size.Millis, later.terms.Budget = 5, 6, 7
	if later.digest() != want {
		t.Error("the same order has another digest at a later time")
	}
}
