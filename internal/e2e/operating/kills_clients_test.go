package operating

import (
	"encoding/csv"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// requestBudget limits each request. It is enough for two tries in each pool.
const requestBudget = 40 * escrow.One

// request is one line of a CI job, which several clients may run.
type request struct {
	script  string
	flags   []string
	clients []*farmtest.Submission // that were not killed
}

func (r *request) start(f *farmtest.Farm) *farmtest.Submission { return f.Submit(r.script, r.flags...) }

// disturb runs a request as a CI service may: it kills the client and repeats it, runs it twice at once, or cancels it.
func (r *request) disturb(f *farmtest.Farm, random *rand.Rand, kind int) {
	first := r.start(f)
	pause := time.Duration(random.IntN(2500)) * time.Millisecond
	switch kind % 3 {
	case 0:
		retry.Pause(f.T.Context(), pause)
		_ = first.Cmd.Process.Kill() // it may have ended
		_ = first.Cmd.Wait()
		r.clients = append(r.clients, r.start(f))
	case 1:
		r.clients = append(r.clients, first, r.start(f))
	case 2:
		id := first.ID()
		retry.Pause(f.T.Context(), pause)
		farmtest.Call(f.T.Context(), "cancel", id, "--farm", f.Dir) // the farm refuses once the builder has finished
		r.clients = append(r.clients, first)
	}
}

// A retried CI job paid for a second build, and the costs in the JSON left out earlier tries and counted cached results.
func TestDisturbedClientsPayOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(longtest.Seed(t), 115))
	f := farmtest.New(t, "--workers", "6", "--worker-timeout", "30s")
	before := f.Account("requester").Available
	var requests []*request
	for _, pool := range []string{"default", "rate"} {
		n := longtest.Runs(12, 3)
		leaderChangesAt := random.IntN(n)
		for i := range n {
			r := &request{
				script: fmt.Sprintf("sleep %d; echo %s %d > out", 1+random.IntN(2), pool, i),
				flags:  []string{"--cache", "--pool", pool, "--budget", requestBudget.String(), "--expect-time", "2s"},
			}
			if i%3 == 1 { // the pool stops the first try after 10 s, and both clients submit it again
				r.script = fmt.Sprintf("sleep 11; echo %s %d > out", pool, i)
			}
			r.disturb(f, random, i)
			requests = append(requests, r)
			if i == leaderChangesAt {
				f.ChangeLeader()
			}
		}
	}
	for _, r := range requests {
		r.checkReports(f)
	}
	inJSON := costOfRequests(f)
	paid := before - f.Account("requester").Available
	if inJSON != paid || paid == 0 {
		t.Errorf("the requests cost %d in their JSON, and the balance has fallen by %d", inJSON, paid)
	}
	var stated int64
	farmtest.Eventually(t, func() bool { stated = costInStatement(f); return stated >= paid }, "the statement has all builds")
	if stated != paid {
		t.Errorf("the statement has %d, and the balance has fallen by %d", stated, paid)
	}
}

// checkReports wants that the clients of a request get one build, and that at most one of them shows its cost.
func (r *request) checkReports(f *farmtest.Farm) {
	var builds []string
	var shown int64
	for _, c := range r.clients {
		report := c.Report(farmtest.AnyExit)
		if report.Verdict != build.Cancelled.String() && report.Outcome.ExitStatus(false) != client.ExitDone {
			f.T.Errorf("%q has the outcome %v: %s", r.script, report.Outcome, report.Reason)
		}
		builds = append(builds, report.Build)
		shown += *report.Overview.Cost
	}
	var now client.Report
	f.Ask(&now, "status", builds[0])
	if len(slices.Compact(builds)) != 1 || shown != 0 && shown != *now.Overview.Cost || shown == 0 && len(r.clients) > 1 {
		f.T.Errorf("%q: its clients show %d for the builds %.12s, and gavel status shows %d", r.script, shown, builds, *now.Overview.Cost)
	}
	if !strings.HasPrefix(r.script, "sleep 11") {
		return
	}
	if len(now.Replaces) == 0 {
		f.T.Fatalf("%q has no earlier try", r.script)
	}
	for _, command := range [][]string{{"wait"}, {"logs"}, {"verify"}, {"download", "-o", f.T.TempDir()}} {
		if code, _, said := farmtest.Call(f.T.Context(), append(command, now.Replaces[0].Build, "--farm", f.Dir)...); code != client.ExitDone {
			f.T.Errorf("gavel %s with the id of the first try gives %d: %s", command[0], code, said)
		}
	}
}

// costOfRequests adds up what gavel status shows for each request. It wants that no action has run to its end twice,
// and that no request has cost more than its budget.
func costOfRequests(f *farmtest.Farm) (sum int64) {
	farm, err := client.Connect(f.T.Context(), f.Dir)
	if err != nil {
		f.T.Fatal(err)
	}
	defer farm.Close()
	list, err := farm.Farm().ListBuilds(f.T.Context(), &gavelv1.ListBuildsRequest{Limit: client.ListedBuilds})
	if err != nil {
		f.T.Fatal(err)
	}
	passed, counted := map[string]bool{}, map[string]bool{}
	for _, b := range list.Builds {
		if b.Delivered && b.Status != buildsize.Stopped {
			if passed[string(b.ActionDigest)] {
				f.T.Errorf("action %x was paid twice", b.ActionDigest)
			}
			passed[string(b.ActionDigest)] = true
		}
		var r client.Report
		f.Ask(&r, "status", hex.EncodeToString(b.Id))
		if *r.Overview.Cost > int64(requestBudget) {
			f.T.Errorf("request %s has cost %d", r.Build, *r.Overview.Cost)
		}
		if !counted[r.Build] {
			sum += *r.Overview.Cost
		}
		counted[r.Build] = true
	}
	return sum
}

// costInStatement adds up the lines of builds in the requester's statement.
func costInStatement(f *farmtest.Farm) (sum int64) {
	dir := f.T.TempDir()
	write := farmtest.Play(f.T.Context(), "statement", "--farm", f.Dir)
	write.Dir = dir
	if out, err := write.CombinedOutput(); err != nil {
		f.T.Fatalf("gavel statement: %v: %s", err, out)
	}
	names, _ := filepath.Glob(filepath.Join(dir, "*.csv")) // the pattern is valid
	text, err := os.ReadFile(names[0])
	if err != nil {
		f.T.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil {
		f.T.Fatal(err)
	}
	id, credits := slices.Index(rows[0], "build"), slices.Index(rows[0], "credits")
	for _, row := range rows[1:] {
		amount, err := escrow.Parse(row[credits])
		if err != nil {
			f.T.Fatal(err)
		}
		if row[id] != "" {
			sum -= int64(amount)
		}
	}
	return sum
}
