//go:build linux

package verifying

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// logServer serves one status list.
type logServer struct {
	*httptest.Server
	list  atomic.Value
	asked atomic.Int64
}

func serveLog(t *testing.T) *logServer {
	s := new(logServer)
	s.list.Store([]byte(nil))
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if list := s.list.Load().([]byte); s.asked.Add(1) > 0 && r.URL.Path == "/status.json" && list != nil {
			_, _ = w.Write(list)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// withLines returns a project whose table [release] has further lines.
func withLines(t *testing.T, lines string) *project {
	return newProject(t, fmt.Sprintf("account = '%x'\n%s", must(audittest.NewScripted()).Requesters[0].ID, lines))
}

// signedAt returns the date of a farm's status list. The farms of these tests have a clock of their own.
func signedAt(p *lineage.Proof) time.Time {
	return must(dossier.OpenFarm(&dossier.Trust{Genesis: must(dossier.ReadGenesis(p.Genesis))}, p.Status)).SignedAt
}

// ask checks the file app in dir at a time, with these values of --status.
func (p *project) ask(r Request, dir string, at time.Time, status ...string) (*check.Report, error) {
	r.Tag, r.Source, r.File, r.AsOf, r.MoreStatus = "v1", p.dir, filepath.Join(dir, "app"), at.Format(time.RFC3339), status
	if err := r.SortAddresses(); err != nil {
		return nil, err
	}
	checked, err := r.Check(p.Context())
	if err != nil {
		return nil, err
	}
	checked.Close()
	return checked.Report, nil
}

func offline(t *testing.T, words string) func(*check.Report, error) {
	return func(_ *check.Report, err error) {
		t.Helper()
		if !errors.Is(err, ErrOffline) || !strings.Contains(err.Error(), words) {
			t.Errorf("want an error with %q, got %v", words, err)
		}
	}
}

// A withdrawn release was verified beside its running farm, because a check read only the list in the proof.
func TestAReaderHearsOfAWithdrawal(t *testing.T) {
	log, dir, online := serveLog(t), t.TempDir(), Request{Online: true}
	p := withLines(t, fmt.Sprintf("log = '%s'", log.URL))
	c := p.open("v1")
	released := p.forge(c, p.release(c, nil), forgery{script: audittest.Script{Priced: true}})
	proof := released.proof(p.All(), c)
	files.Write(t, dir, map[string]string{"app": "the app", ProofName: string(must(lineage.Encode(proof)))})
	then := signedAt(proof)

	r := must(p.ask(Request{Offline: true}, dir, then.Add(72*time.Hour)))
	names(t, "offline", r, "")
	if log.asked.Load() > 0 || !strings.Contains(r.Brief(""), "is 3 days old. To fetch a recent list, leave --online=false out") {
		t.Errorf("the log was asked %d times:\n%s", log.asked.Load(), r.Brief(""))
	}
	goesOn := func() {
		t.Helper()
		r := must(p.ask(Request{}, dir, then))
		if !r.Verified() || !strings.Contains(r.Brief(""), "gave no answer, so withdrawals and revoked keys are known only up to "+r.Log.StatusAt.Format(time.RFC3339)) {
			t.Errorf("without an answer of the log:\n%s", r.Brief(""))
		}
	}
	goesOn()
	offline(t, "does not exist")(p.ask(online, dir, then))
	log.list.Store([]byte("<html>a login page</html>"))
	goesOn()
	offline(t, "has no status list of the farm")(p.ask(online, dir, then))
	log.list.Store(proof.Status)
	if r := must(p.ask(online, dir, then)); !r.Verified() || strings.Contains(r.Brief(""), " old") {
		t.Error(r.Brief(""))
	}

	must(p.World.Challenge(released["build"], audittest.FindsOther))
	now := p.All()
	offline(t, "is 3 hours old")(p.ask(online, dir, then.Add(3*time.Hour))) // the server replays the old list
	log.list.Store(now.Status)
	names(t, "online", must(p.ask(online, dir, signedAt(now))), "was withdrawn")
	names(t, "by default", must(p.ask(Request{}, dir, signedAt(now))), "was withdrawn")
	log.list.Store([]byte(strings.Replace(string(now.Status), "withdrawal/v1", "withdrawal/v2", 1)))
	names(t, "a changed list", must(p.ask(online, dir, signedAt(now))), "the signatures belong to another list")
}

func TestACheckGoesOnIfTheLogStaysSilent(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	p, dir := withLines(t, fmt.Sprintf("log = '%s'", silent.URL)), t.TempDir()
	c := p.open("v1")
	proof := p.release(c, nil).proof(p.All(), c)
	files.Write(t, dir, map[string]string{"app": "the app", ProofName: string(must(lineage.Encode(proof)))})
	if r := must(p.ask(Request{}, dir, signedAt(proof))); !r.Verified() || !strings.Contains(r.Brief(""), "gave no answer") {
		t.Error(r.Brief(""))
	}
}

// The keys of workers were not looked at, even with a list that revokes them.
func TestAReleaseDoesNotRestOnARevokedKey(t *testing.T) {
	for _, c := range []struct {
		validators uint32
		seat       int
		words      string
	}{{2, 0, "that worker built it"}, {3, 0, "that worker built it"}, {2, 1, "needs 2 confirmations besides the first result, but this step has 1 left"}, {3, 1, ""}} {
		p := newProject(t, "")
		v1, released := p.open("v1"), builds{}
		var proof *lineage.Proof
		var worker build.ID
		built := true
		for try := 0; try == 0 || try < 10 && c.seat > 0 && built; try++ { // the draws decide whether a validator builds no job
			for _, j := range v1.All {
				released[j.Name] = p.build(v1, j.Name, forgery{script: audittest.Script{Validators: c.validators}})
			}
			proof = released.proof(p.All(), v1)
			worker, built = seatedIn(proof, c.seat)
		}
		must(0, p.World.Revoke(p.World.Worker(worker)))
		w := Wanted{File: file("the app").Digest.Sum()}
		w.StatusLists = [][]byte{p.All().Status}
		if c.seat > 0 && built {
			t.Fatal("every validator has built another job")
		}
		r := must(Check(t.Context(), v1, proof, w))
		names(t, fmt.Sprint(c), r, c.words)
		if !strings.Contains(r.Brief(""), `was revoked on 2026-`) || r.Verified() && r.Weakest.Confirmations != 2 {
			t.Error(r.Brief(""))
		}
		if plain := check.Proof(proof, w.File, w.Options); !plain.Genuine() || len(plain.Revoked) != 1 {
			t.Errorf("for the proof of a file, what was signed before stands:\n%s", plain.Brief(""))
		}
		w.Trust.AsOf = time.UnixMilli(p.World.Genesis.CreatedWallMillis)
		if r := must(Check(t.Context(), v1, proof, w)); len(r.Revoked) > 0 {
			t.Errorf("a later revocation counts: %s", r.Revoked)
		}
	}
}

// seatedIn returns a builder for the seat 0. Otherwise it returns a validator, if possible one that has built no job.
func seatedIn(p *lineage.Proof, seat int) (worker build.ID, built bool) {
	builders := map[build.ID]bool{}
	for i := range p.Builds {
		worker = prooftest.Transcript(&p.Builds[i]).Build.Attempts[0].Worker
		builders[worker] = true
	}
	for i := 0; i < len(p.Builds) && seat > 0; i++ {
		for _, a := range prooftest.Transcript(&p.Builds[i]).Build.Attempts {
			if !builders[a.Worker] {
				return a.Worker, false
			}
		}
	}
	return worker, true
}

// With two farms every --status went to both, so the check always failed.
func TestEachStatusListGoesToItsFarm(t *testing.T) {
	first, other, dir := serveLog(t), serveLog(t), t.TempDir()
	p := withLines(t, fmt.Sprintf("log = '%s/'", first.URL))
	c, second, third := p.open("v1"), &project{t, prooftest.New(t), p.dir}, prooftest.New(t)
	second.World, third.World = must(audittest.NewScriptedAs("second")), must(audittest.NewScriptedAs("third"))
	own, theirs := p.release(c, nil), second.forge(c, second.release(c, nil), forgery{script: audittest.Script{Priced: true}})
	one, two := own.proof(p.All(), c), theirs.proof(second.All(), c)
	must(second.World.Challenge(theirs["build"], audittest.FindsOther))
	third.Alone(audittest.Script{}, prooftest.Task{})
	farm := func(p *project) string {
		return fmt.Sprintf(`{"type": "gavel.policy/v1", "simulated": true, "release_farms": ["%x"]}`, p.World.Cluster)
	}
	files.Write(t, dir, map[string]string{
		"app": "the app", "1.proof": string(must(lineage.Encode(one))), "2.proof": string(must(lineage.Encode(two))), "1.policy": farm(p), "2.policy": farm(second),
		"1": string(one.Status), "2": string(two.Status), "withdrawn": string(second.All().Status), "3": string(third.All().Status),
	})
	t.Chdir(dir)
	r, now := Request{Proofs: []string{"1.proof", "2.proof"}}, signedAt(second.All())
	r.Policy, r.MorePolicies = "1.policy", []string{"2.policy"}
	for lists, words := range map[string]string{
		"1 2": "", "2": "", "withdrawn 1 2": "was withdrawn", "1 2 withdrawn": "was withdrawn", "1 3": "3 is not a status list of a farm", "app": "app is not a status list",
	} {
		names(t, lists, must(p.ask(r, dir, now, strings.Fields(lists)...)), words)
	}
	r.Offline = true
	if _, err := p.ask(r, dir, now, other.URL); err == nil || other.asked.Load() > 0 {
		t.Errorf("an address with --online=false: %v", err)
	}
	r.Offline, r.Online = false, true
	first.list.Store(one.Status)
	other.list.Store(two.Status)
	offline(t, "names no log of the farm")(p.ask(r, dir, now, "2"))
	first.asked.Store(0)
	names(t, "online", must(p.ask(r, dir, now, other.URL)), "")
	if first.asked.Load() != 1 || other.asked.Load() != 1 {
		t.Errorf("the logs were asked %d and %d times", first.asked.Load(), other.asked.Load())
	}
	other.list.Store(second.All().Status)
	names(t, "online", must(p.ask(r, dir, now, other.URL+"/status.json")), "was withdrawn")
}

func recovered(w *audittest.World) (build.ID, []byte) {
	id, list, err := w.Recovered()
	return id, must(list, err)
}

// Every release of a farm that was once restored failed for a stranger.
func TestTheCommitAcceptsARecovery(t *testing.T) {
	id, _ := recovered(must(audittest.NewScripted()))
	for accepted, words := range map[build.ID]string{id: "", {1}: "the farm says that it was recovered"} {
		p := withLines(t, fmt.Sprintf("recoveries = ['%x']", accepted))
		c := p.open("v1")
		released := p.release(c, nil)
		proof := released.proof(p.All(), c)
		_, proof.Status = recovered(p.World)
		r := p.check(c, proof, "the app")
		names(t, "a recovered farm", r, words)
		if r.Verified() && !strings.Contains(r.Brief(""), "RECOVERED: the commit accepts recovery") {
			t.Error(r.Brief(""))
		}
	}
}
