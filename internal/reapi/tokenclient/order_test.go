package tokenclient

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var farmInfo = &gavelv1.InfoResponse{AuctioneerFee: 100, ValidatorFee: 1000, UploadFee: 10, Pools: []*gavelv1.Pool{
	{Name: "spot", Lane: "spot"}, {Name: "house", Lane: "house"}, {Name: "lease", Lane: "lease"}, {Name: "lottery", Lane: "lottery"},
	{Name: "batch", Lane: "batch", Reserve: 5000}, {Name: "metered", Lane: "batch", Reserve: 7, Metered: true},
	{Name: "timed", Lane: "spot", SpotRate: int64(build.DefaultSpotRate), Rules: wire.Encode(timedPool)},
}}

var timedPool = (&build.Pool{Name: "timed", Lane: build.LaneSpot}).Under(build.NewestRules)

func TestAnOrderTakesTheRatePoolUnlessToldOtherwise(t *testing.T) {
	rate := &build.Pool{Name: "rate", Lane: build.LaneRate, Domain: build.DomainOperator, Rate: build.DefaultRateRules()}
	pools := []*gavelv1.Pool{
		{Name: "spot", Lane: "spot"}, {Name: "empty", Lane: "rate"}, {Name: "rate", Lane: "rate", Shares: "spot", Workers: 6, Rules: wire.Encode(rate)},
	}
	market := &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Pools: pools}
	private := &gavelv1.InfoResponse{Rules: market.Rules, Pools: append([]*gavelv1.Pool{{Name: "house", Lane: "house"}}, pools...)}
	for _, c := range []struct {
		info *gavelv1.InfoResponse
		each client.Order
		want string
	}{
		{market, client.Order{}, "rate"}, {market, client.Order{Pool: "spot"}, "spot"}, {private, client.Order{}, "house"},
		{market, client.Order{MaxPrice: new(escrow.One)}, "spot"}, {market, client.Order{Budget: new(50 * escrow.One)}, "spot"},
		{market, client.Order{Pool: "rate", MaxPrice: new(escrow.One)}, "rate"},
	} {
		c.each.Validators, c.each.SamplePPM = 2, 50_000
		m, err := Order{Each: c.each, For: time.Hour}.command(c.info)
		if err != nil || m.Order.Pool != c.want || m.Order.SamplePPM != 50_000 {
			t.Fatalf("%+v: %+v, %v; want pool %s", c.each, m, err, c.want)
		}
		if c.want != "rate" {
			continue
		}
		// A build of an hour is within the order unless it names a price, and never for more than its size can cost.
		long := &build.Terms{Pool: "rate", Validators: 2, SamplePPM: 50_000, TimeoutMillis: 3_600_000}
		if err := buildsize.Declare(long, new(build.Params), rate, build.Size{CPUMillis: 1000}, buildsize.Estimate{Millis: 3_600_000}, buildsize.Caps{}); err != nil {
			t.Fatal(err)
		}
		covers := func() error { return m.Order.Covers(long, new(build.Params), rate, rate, new(build.Platforms), 0) }
		if err := covers(); (err == nil) != (c.each.MaxPrice == nil) {
			t.Errorf("%+v: %v", c.each, err)
		}
		long.Budget++
		if covers() == nil {
			t.Errorf("%+v allows a budget above the least", c.each)
		}
	}
}

// A token's terms are those that its owner would sign, and the farm finds them within the order.
func TestTermsAreTheOwners(t *testing.T) {
	a := action.Action{Root: "host", TimeoutMillis: 30_000}
	params := &build.Params{AuctioneerFee: 100, ValidatorFee: 1000, UploadFee: 10}
	for _, pool := range farmInfo.Pools {
		accepted := 0
		for _, each := range []client.Order{{}, {MaxPrice: new(escrow.Credits(0))}, {MaxPrice: new(escrow.One)}, {Budget: new(50 * escrow.One), SamplePPM: 5}} {
			each.Pool, each.Validators, each.Action = pool.Name, 3, a
			m, err := Order{Each: each, For: time.Hour}.command(farmInfo)
			want, _, wantErr := each.Terms(farmInfo, build.ID{})
			if (err != nil) != (wantErr != nil) {
				t.Errorf("%s: the token has %v, its owner %v", pool.Name, err, wantErr)
			}
			if err != nil {
				continue
			}
			accepted++
			got, err := tokens.Terms(&m.Order, farmInfo, &a)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: %+v, %v; want %+v", pool.Name, got, err, want)
			}
			rules := &build.Pool{Lane: build.LaneSpot}
			if pool.Lane == "batch" {
				rules = &build.Pool{Lane: build.LaneBatch, Batch: build.BatchRules{Reserve: escrow.Credits(pool.Reserve), Metered: pool.Metered}}
			} else if pool.Name == timedPool.Name {
				rules = timedPool
			}
			if err := m.Order.Covers(got, params, rules, rules, new(build.Platforms), 0); err != nil {
				t.Errorf("%s: %v", pool.Name, err)
			}
		}
		if accepted == 0 {
			t.Errorf("%s takes no order", pool.Name)
		}
	}
}

func TestFind(t *testing.T) {
	key, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	token := tokens.New(build.ID{5}, key, 0, new(build.StandingOrder))
	id := func(start string) string { return start + strings.Repeat("0", 64-len(start)) }
	list := []Listed{
		{ID: id("01"), Name: "laptop", State: Valid}, {ID: id("02"), Name: "laptop", State: Revoked},
		{ID: id("03"), Name: "ci", State: Valid}, {ID: id("04"), Name: "ci", State: Valid}, {ID: id("05"), State: Expired},
	}
	for word, want := range map[string]string{
		"laptop": "01", "02000000": "02", token.String(): "05", "ci": "2 tokens match", "0200": "no token", "": "no token", tokens.Prefix + "abc": "copy the whole token",
	} {
		got, err := Find(list, word)
		if err == nil && got.ID != id(want) || err != nil && (len(want) == 2 || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q finds %s, %v; want %s", word, got.ID, err, want)
		}
	}
}
