package client

import (
	"cmp"
	"errors"
	"slices"
	"strings"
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

// A maximum price that a batch pool cannot keep is refused with the sum it comes
// from and the ways out; none given, it is that sum.
func TestBatchPrice(t *testing.T) {
	for _, c := range []struct {
		metered bool
		reserve escrow.Credits
		timeout int64
		given   escrow.Credits // 0: none
		want    escrow.Credits
		says    string
	}{
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, want: 6 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 7 * escrow.One, want: 7 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 3 * escrow.One,
			says: "--max-price 3 is below 6, which is the most that a build can cost in pool p (the reserve price of 2 per core-second for the full --timeout of 3s). Give --max-price 6, or a shorter --timeout"},
		{reserve: 2 * escrow.One, timeout: 3000, given: escrow.One, says: "--max-price 1 is below 2, which is the reserve price of pool p. Give --max-price 2"},
		{reserve: 2 * escrow.One, timeout: 3000, want: 2 * escrow.One},
		{metered: true, reserve: 1 << 48, timeout: build.MaxTimeoutMillis, says: "give a shorter --timeout"},
	} {
		o := &Order{}
		if c.given > 0 {
			o.MaxPrice = &c.given
		}
		o.Action.TimeoutMillis = c.timeout
		price, err := o.batchPrice("p", &build.BatchRules{Reserve: c.reserve, Metered: c.metered})
		if c.says == "" && (err != nil || price != c.want) || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%+v: %v, %v", c, price, err)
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
		_, ofPackages := new(Farm).fetchPackages(t.Context(), o, build.NewestRules, "")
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
