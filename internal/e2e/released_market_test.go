package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
)

// The amounts of the released market, in micro-credits.
const (
	releasedAuctioneerFee = 100_000
	releasedValidatorFee  = 1_000_000
	releasedValidatorRate = 20_000
)

// A market of release 0.9 is upgraded, and its admin switches rules while builds are under way. No build is lost and nobody
// is fined. The earlier builds get the bills of rules 14, and later ones are paid by time.
func TestAReleasedMarketSwitchesRulesDuringBuilds(t *testing.T) {
	f := farmtest.Unpack(t, filepath.Join(releasedFarms, "b4727526-market.tar.xz"))
	farm, err := client.ConnectAs(t.Context(), f.Dir, farmdir.KeyRequester)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	m := &switchingMarket{t: t, f: f, farm: farm}
	stakes := m.stakes()

	// The first two builds run at the switch, and the last two have only been submitted.
	earlier := []*marketBuild{m.submit("default", 12), m.submit("rate", 12)}
	for _, b := range earlier {
		farmtest.Eventually(t, func() bool { return m.view(b).StartedMillis > 0 }, "build %s starts", b.id)
	}
	earlier = append(earlier, m.submit("default", 8), m.submit("default", 8))
	code, _, said := farmtest.Call(t.Context(), "cluster", "rules", "newest", "--farm", f.Dir)
	if code != client.ExitDone || !strings.Contains(said, "pool default pays every run for its measured time") || !strings.Contains(said, "--auctioneer-fee 0.01") {
		t.Fatalf("gavel cluster rules ends with %d: %s", code, said)
	}
	for _, b := range earlier {
		if v := m.view(b); v.Verdict != "" {
			t.Fatalf("build %s has ended before the switch: %s", b.id, v.Verdict)
		}
	}
	later := []*marketBuild{m.submit("default", 1), m.submit("rate", 1)}

	for _, b := range earlier {
		if v := m.settled(b); v.Lane == build.LaneSpot.String() {
			m.wantPaid(v, flatPay(v))
		} else {
			m.wantPaid(v, timedPay(v, false))
		}
	}
	for _, b := range later {
		v := m.settled(b)
		m.wantPaid(v, timedPay(v, true))
	}
	if now := m.stakes(); !maps.Equal(now, stakes) {
		t.Errorf("the stakes were %v, and are %v", stakes, now)
	}
	m.checkStatement(append(earlier, later...))
	f.Audits()
}

// switchingMarket is the released market, as its requester sees it.
type switchingMarket struct {
	t         *testing.T
	f         *farmtest.Farm
	farm      *client.Farm
	submitted int
}

type marketBuild struct {
	*farmtest.Submission
	id string
}

// submit begins a build that differs from all others, and returns when the farm has it.
func (m *switchingMarket) submit(pool string, seconds int) *marketBuild {
	m.submitted++
	s := m.f.Submit(fmt.Sprintf("sleep %d; echo %d >out", seconds, m.submitted), "--pool", pool, "--expect-time", "20s")
	return &marketBuild{s, s.ID()}
}

func (m *switchingMarket) view(b *marketBuild) *gavelv1.Build {
	m.t.Helper()
	id, err := m.farm.Build(m.t.Context(), b.id)
	if err != nil {
		m.t.Fatal(err)
	}
	v, err := m.farm.Farm().GetBuild(m.t.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		m.t.Fatal(err)
	}
	return v
}

// settled waits for the end of a build, which must pass at its first try.
func (m *switchingMarket) settled(b *marketBuild) *gavelv1.Build {
	m.t.Helper()
	if r := b.Report(client.ExitDone); r.Verdict != build.Agreed.String() || len(r.Replaces) > 0 {
		m.t.Fatalf("build %s has ended with %+v", b.id, r)
	}
	m.f.Until(b.id, func(r *client.Report) bool { return r.State == build.Settled.String() })
	return m.view(b)
}

func (m *switchingMarket) stakes() map[string]int64 {
	stakes := map[string]int64{}
	for _, a := range m.f.Conserved().Accounts {
		if a.Role == "worker" {
			stakes[a.Name] = a.Stake + a.Held // an ask in the rate pool holds a bond
		}
	}
	return stakes
}

// flatPay returns what a spot pool pays for a short build under rules 14, by receiver.
func flatPay(v *gavelv1.Build) map[string]int64 {
	pay := map[string]int64{v.Auctioneer: releasedAuctioneerFee}
	for _, a := range v.Attempts {
		pay[a.Worker] = releasedValidatorFee
	}
	pay[v.Winner] = v.MaximumPrice - v.Reference
	return pay
}

// timedPay returns what a pool that pays by time owes for a build on one core, by receiver. If forgone is true, the builder
// also gets a third of the gap between the second price and the validators' rate: each of six losers expects a third of a run.
func timedPay(v *gavelv1.Build, forgone bool) map[string]int64 {
	pay := map[string]int64{}
	if v.Lane == build.LaneSpot.String() {
		pay[v.Auctioneer] = releasedAuctioneerFee
	}
	for _, a := range v.Attempts {
		rate := int64(releasedValidatorRate)
		if a.Worker == v.Winner {
			rate = v.Rate - v.ForgoneRate
			if forgone {
				rate += (releasedValidatorRate - rate + 2) / 3
			}
		}
		pay[a.Worker] = rate * (20 + a.PaidMillis) / 1000
	}
	return pay
}

// wantPaid compares all that a build's escrow has paid to others than the requester.
func (m *switchingMarket) wantPaid(v *gavelv1.Build, want map[string]int64) {
	m.t.Helper()
	got := map[string]int64{}
	for _, t := range v.Transfers {
		if t.Purpose != "escrow" && t.Purpose != "refund" {
			got[t.To] += t.Amount
		}
	}
	m.t.Logf("pool %s, build %.6x: %v", v.Pool, v.Id, got)
	if !maps.Equal(got, want) {
		m.t.Errorf("build %x has paid %v, want %v", v.Id, v.Transfers, want)
	}
}

// checkStatement makes the requester's statement with the given builds, and computes it again from a copy of the whole log.
func (m *switchingMarket) checkStatement(builds []*marketBuild) {
	var s struct {
		Statement string `json:"statement_file"`
		Invoice   string `json:"invoice_file"`
	}
	farmtest.Eventually(m.t, func() bool {
		m.f.Ask(&s, "statement", "-o", m.t.TempDir())
		lines, err := os.ReadFile(s.Statement)
		for _, b := range builds {
			if !bytes.Contains(lines, []byte(b.id)) {
				return false
			}
		}
		return err == nil
	}, "the statement has all builds")
	log := filepath.Join(m.t.TempDir(), "log")
	m.f.Cli(client.ExitDone, "audit", "export", "-o", log)
	code, out, said := farmtest.Call(m.t.Context(), "verify", s.Invoice, s.Statement, "--dir", log, "--cluster", fmt.Sprintf("%x", m.farm.Cluster()), "--strict=false")
	if code != client.ExitDone || !strings.Contains(out, "gives the same") {
		m.t.Errorf("gavel verify ends with %d: %s%s", code, out, said)
	}
}
