package client

import (
	"cmp"
	"errors"
	"slices"
	"testing"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestParseOutputs(t *testing.T) {
	got, err := cleanPaths("output", []string{"out/b", "./a", "out/b/", "a"})
	if err != nil || !slices.Equal(got, []string{"a", "out/b"}) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, bad := range [][]string{{""}, {".."}, {"/etc/passwd"}, {"a/../../b"}, {"."}, {"a\x00b"}} {
		if got, err := cleanPaths("output", bad); err == nil {
			t.Errorf("cleanPaths(%q) = %q", bad, got)
		}
	}
}

// optionOf returns the option that an error names, or "".
func optionOf(err error) string {
	if refused, ok := errors.AsType[*refusal.OptionError](err); ok {
		return refused.Option
	}
	return ""
}

func TestRefusedOrdersNameTheirOption(t *testing.T) {
	info := &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Pools: []*gavelv1.Pool{
		{Name: "house", Lane: build.LaneHouse.String()}, {Name: "spot", Lane: build.LaneSpot.String()},
		{Name: "batch", Lane: build.LaneBatch.String(), Reserve: int64(2 * escrow.One)}, {Name: "lottery", Lane: build.LaneLottery.String()},
	}}
	for _, c := range []struct {
		order Order
		want  string
	}{
		{Order{Pool: "none"}, "pool"},
		{Order{Budget: new(escrow.One)}, "budget"},
		{Order{Pool: "batch", MaxPrice: new(escrow.One)}, "max-price"},
		{Order{Pool: "lottery", MaxPrice: new(escrow.One)}, "max-price"},
		{Order{Pool: "spot", MaxPrice: new(escrow.One), Budget: new(MaxAmount + 1)}, "budget"},
		{Order{Pool: "spot", Once: true}, "verify"},
		{Order{Pool: "spot", SamplePPM: 5, Warm: []string{"~/c"}}, "warm"},
		{Order{ExpectTime: time.Hour}, "expect-time"},
		{Order{Reports: []string{"../r"}}, "report"},
		{Order{Locks: []string{"absent/go.sum"}}, "lock"},
	} {
		o := &c.order
		o.Dir, o.Action.Argv, o.Action.TimeoutMillis = t.TempDir(), []string{"true"}, 1000
		_, _, ofTerms := o.Terms(info, [32]byte{})
		_, ofPackages := new(Farm).fetchPackages(t.Context(), o, "")
		if err := cmp.Or(o.check(), ofTerms, ofPackages); optionOf(err) != c.want || !errors.As(err, new(*refusal.Error)) {
			t.Errorf("%v names %q, want a refusal of %s", err, optionOf(err), c.want)
		}
	}
}

func TestRefusalsOfTheFarmNameTheirOption(t *testing.T) {
	pool := &gavelv1.Pool{Name: "spot", Lane: build.LaneSpot.String()}
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{pool}}
	for _, c := range []struct {
		order Order
		code  build.Code
		want  string
	}{
		{Order{Validators: 2}, build.CodePlatform, "image"},
		{Order{Validators: 2}, build.CodeTooFew, "validators"},
		{Order{Validators: 0}, build.CodeRefused, "validators"},
		{Order{Validators: 2, Vary: build.VaryAll}, build.CodeRefused, "timeout"},
		{Order{Validators: 2, Budget: new(escrow.One)}, build.CodeRefused, "budget"},
		{Order{Validators: 2, Budget: new(99 * escrow.One)}, build.CodeFunds, "budget"},
		{Order{Validators: 2}, build.CodeFunds, "max-price"},
		{Order{Validators: 2}, build.CodeRefused, ""},
		{Order{Validators: 0}, build.CodeBusy, ""},
	} {
		c.order.Action.TimeoutMillis = build.MaxTimeoutMillis
		terms, _, err := c.order.Terms(info, [32]byte{})
		if err != nil {
			t.Fatal(err)
		}
		d := &draft{order: &c.order, info: info, rules: buildsize.Rules(pool), terms: terms}
		if got := d.refusedOption(&api.RefusedError{Code: c.code}); got != c.want {
			t.Errorf("code %d names %q, want %q", c.code, got, c.want)
		}
	}
}
