package operating

import (
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// A private farm of four has no room for a panel. Its majority outvotes a forger, who is suspended until
// the admin reinstates it.
func TestForgerIsOutvotedAndSuspended(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "4", "--misbehave", "1=forge")
	forger := func() client.Worker {
		var list []client.Worker
		f.Ask(&list, "worker", "list")
		return list[0]
	}
	validates := func(r *client.Report) bool {
		return slices.ContainsFunc(r.Validators, func(s client.Seat) bool { return s.Worker == "worker-1" })
	}
	for tries := 0; tries < 100 && !forger().Suspended; tries++ { // it forges as a builder only
		r := f.Submit(farmtest.Honest).Report(client.ExitDone)
		if r.Winner == "worker-1" && (r.Verdict != "judged" || !strings.Contains(r.Reason, "outvoted worker-1")) {
			t.Fatalf("report: %+v", r)
		}
	}
	f.Stop()
	f.Start()
	if w := forger(); w.State != client.WorkerSuspended || w.Reinstate != "gavel worker reinstate worker-1" {
		t.Fatalf("after a restart the forger is %+v", w)
	}
	if d := f.Led().Decides; len(d) != 1 || d[0].Independent != 3 || d[0].By != "majority" {
		t.Errorf("cluster status: %+v", d)
	}
	if r := f.Submit(farmtest.Honest).Report(client.ExitDone); r.Winner == "worker-1" || validates(r) {
		t.Errorf("without the forger: %+v", r)
	}
	f.Cli(client.ExitDone, "worker", "drain", "worker-2")
	if r := f.Submit(farmtest.Honest).Report(client.ExitDone); !validates(r) {
		t.Errorf("where the forger is needed: %+v", r)
	}
	f.Cli(client.ExitUsage, "worker", "reinstate", "worker-9")
	f.Cli(client.ExitDone, "worker", "reinstate", "worker-1")
	if w := forger(); w.Suspended || w.PenaltyPoints > 0 {
		t.Errorf("the reinstated worker is %+v", w)
	}
	f.Audits()
}
