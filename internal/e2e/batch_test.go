package e2e

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/market"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/escrow"
)

// unit is one action that an ask offers.
type unit struct {
	worker string
	price  int64
}

// naivePrices prices n units by a rule read from its definition, over a list with
// one entry for each unit on offer, in order of sale.
func naivePrices(pricing string, offered []unit, n int, reserve int64) map[string]int64 {
	at := func(i int) int64 {
		if i < len(offered) {
			return offered[i].price
		}
		return reserve
	}
	paid := map[string]int64{}
	for i, u := range offered[:n] {
		switch pricing {
		case "first":
			paid[u.worker] += u.price
		case "gsp":
			paid[u.worker] += at(i + 1)
		case "uniform":
			paid[u.worker] += at(n)
		case "uniform-last":
			paid[u.worker] += at(n - 1)
		}
	}
	if pricing != "vcg" {
		return paid
	}
	cost := func(list []unit) (sum int64) { // of the n cheapest
		for i := range n {
			if i < len(list) {
				sum += list[i].price
			} else {
				sum += reserve
			}
		}
		return sum
	}
	for _, u := range offered[:n] {
		others := slices.DeleteFunc(slices.Clone(offered), func(o unit) bool { return o.worker == u.worker })
		own := int64(0)
		for _, o := range offered[:n] {
			if o.worker == u.worker {
				own += o.price
			}
		}
		paid[u.worker] = cost(others) - (cost(offered) - own)
	}
	return paid
}

// A batch of 500 actions over an epoch is priced by each rule, and the price is
// computed again: by hand, by gavel lab clear, and by gavel pool verify. Every
// build is paid its equal part, rounded down. Where tests do not run whole, it is a
// batch of 50 and one of the rules.
func TestBatchIsPricedByEachRule(t *testing.T) {
	t.Parallel()
	builds, epoch := longtest.Runs(500, 50), time.Duration(longtest.Runs(30, 8))*time.Second
	f := farmtest.New(t, "--coordinators", "1")
	all := 0 // pools, each of which has asks for its next epoch
	for _, pricing := range longtest.Some(t, 1, []string{"vcg", "uniform", "uniform-last", "gsp", "first"}) {
		t.Run(pricing, func(t *testing.T) {
			f.T = t
			pools, pool, reports := f.InOneEpoch(pricing, builds, epoch)
			all += pools
			paid := map[string]int64{}
			for _, r := range reports {
				if r.Verdict != "agreed" || r.Payment == nil {
					t.Fatalf("report: %+v", r)
				}
				paid[r.Winner] += *r.Payment
			}
			f.Recomputed(pool, "epoch 1: the draw", "epoch 1: the order of equal prices", "epoch 1, lot 0: prices by "+pricing)
			text := f.Cli(client.ExitDone, "pool", "show", pool, "--case", "0")
			file := filepath.Join(t.TempDir(), "case.json")
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			if code, _, stderr := farmtest.Call(t.Context(), "lab", "clear", "--check", file); code != client.ExitDone {
				t.Errorf("lab clear --check: %s", stderr)
			}
			var one market.MarketCase
			if err := json.Unmarshal([]byte(text), &one); err != nil || one.Units != uint64(builds) {
				t.Fatalf("the case is of %d builds, %v", one.Units, err)
			}
			var offered []unit
			for _, s := range one.Sellers {
				for range s.Capacity {
					offered = append(offered, unit{s.ID, s.Price})
				}
			}
			if want := naivePrices(pricing, offered, builds, one.Reserve); !maps.Equal(want, one.Expect.Payments) {
				t.Errorf("paid %v, by hand %v", one.Expect.Payments, want)
			}
			for worker, total := range one.Expect.Payments {
				n := int64(one.Expect.Allocation[worker])
				if paid[worker] != total/n*n {
					t.Errorf("the builds of %s earned %d, its payment for %d is %d", worker, paid[worker], n, total)
				}
			}
			for _, a := range f.Conserved().Accounts { // each pool's next epoch has an ask of every worker, with a bond of the reserve
				if maximum := int64(all) * 3 * int64(escrow.One); a.Role == "escrow" || a.Role == "worker" && a.Held > maximum || a.Role != "worker" && a.Held != 0 {
					t.Errorf("held beyond %d for asks: %+v", maximum, a)
				}
			}
		})
	}
	f.T = t
}
