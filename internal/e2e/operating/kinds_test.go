package operating

import (
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// Two workers validate with the same empty result, and only one is assumed to collude. So they stand
// for a kind of machine on which the build has another result.
func TestKindConfirmsAnOddResult(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "9", "--colluding", "10", "--misbehave", "8=lazy", "--misbehave", "9=lazy")
	f.Cli(client.ExitDone, "worker", "kind", "worker-7", "worker-8", "worker-9", "amd")
	f.Cli(client.ExitDone, "worker", "kind", "worker-1", "arm")
	f.Cli(client.ExitUsage, "worker", "kind", "worker-1", "worker-2")
	var list []client.Worker
	f.Ask(&list, "worker", "list")
	if small := []client.SmallKind{
		{Pool: "default", Domain: "operator", Domains: 1, Needed: 3}, {Pool: "rate", Domain: "operator", Domains: 1, Needed: 3},
	}; !slices.Equal(list[0].KindTooSmall, small) || list[8].Kind != "amd" || list[8].KindTooSmall != nil {
		t.Errorf("workers: %+v", list)
	}
	r := &client.Report{Verdict: "agreed"}
	for tries := 0; tries < 30 && r.Verdict == "agreed"; tries++ { // every second build draws one of them
		r = f.Until(f.Submit(farmtest.Honest).ID(), func(r *client.Report) bool { return r.State == "settled" })
	}
	if r.Verdict != "environment-dependent" || len(r.Fined) > 0 {
		t.Errorf("report: %+v", r)
	}
	_, page, _ := farmtest.Call(t.Context(), "status", r.Build, "--farm", f.Dir)
	if !strings.Contains(page, "2 operators of kind amd") || !strings.Contains(page, "kind arm were left out") || strings.Contains(page, "slashed") {
		t.Errorf("status: %s", page)
	}
	f.Audits()
}
