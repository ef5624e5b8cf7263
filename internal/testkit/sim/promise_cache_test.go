package sim

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/openid"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/build"
)

// This file has the scenes whose results come from the cache. The jobs have inputs and git = false, so a later commit
// gets the forgery of an earlier one. The checks must count its machines, and refuse a commit that gives a job something else.

// These are the columns of these scenes in the tally.
const (
	fromCache   = "from the cache"
	fromRule    = "from a CI rule's"
	laterCommit = "a changed job"
)

func forgedForAccount(s *scene) string { return "forged for " + filepath.Base(s.key) }

var reuses = []hiding{
	{name: fromCache, counted: fromCache, output: "list", sends: forgedForAccount, cached: true, thorough: true, long: true},
	{name: fromRule, counted: fromRule, output: "list", sends: forgedForAccount, cached: true, thorough: true, ci: true, stripped: true},
}

// These lines of gavel.toml give the first job less than the commit.
const (
	noGit      = "git = false\n"
	listInputs = "inputs = ['/list*']\n"
)

// buildCached builds a commit while the first step is forged. It then commits a file that no job gets, and runs the jobs again.
func (s *scene) buildCached() {
	s.newClone()
	s.source = fmt.Sprint("list.c@", s.number)
	s.file = "app"
	writeFile(".gitignore", "/app\n/list\n")
	writeFile("list.c", s.source)
	writeFile("app.c", fmt.Sprint("app.c@", s.number))
	writeFile("notes.txt", "first")
	writeFile("gavel.toml", s.jobOf("list", weakValidators, []string{"cook", "list", "list.c"})+listInputs+noGit+
		s.jobOf("app", strongValidators, []string{"cook", "app", "app.c", "list"})+"needs = ['list']\ninputs = ['/app.c']\n"+noGit)
	s.commit()
	if s.ci {
		s.asAdmin("ci", "add", "app", "--gitlab", "acme/app", "--issuer", s.issuer.URL, "--branch", "main", "--pull-requests", "--payer", "front")
		s.logIn("merge_request_event") // it is isolated, so no later job may get its forgery
		s.forging(s.runAnew)
		s.logIn("push")
	}
	s.forging(s.runAnew)
	forgery := s.sends(s)
	runs := s.runsOf(s.cooked(s.source))

	writeFile("notes.txt", "second")
	s.commit()
	if s.ci {
		s.logIn("push")
	}
	s.runAnew()
	if s.runsOf(s.cooked(s.source)) != runs || !strings.Contains(s.content(), forgery) {
		s.t.Errorf("%v: the later commit has %q, want the cached result with %q", s.episode, s.content(), forgery)
	}
}

// runAnew runs the jobs in a clone without their outputs, and saves the proofs.
func (s *scene) runAnew() {
	must(0, os.RemoveAll("list"))
	must(0, os.RemoveAll("app"))
	s.saved = s.newDir()
	s.mustRun("run", "--key", s.key, "--proofs", s.saved)
}

// newIssuer starts an issuer of CI tokens. It must start outside the bubble, and keep no connection open, because simulated
// time stands still while something in the bubble waits for a real socket.
func newIssuer(t *testing.T) *issuertest.Issuer {
	issuer := issuertest.New(t)
	serve := issuer.Faults.Next
	issuer.Faults.Next = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		serve.ServeHTTP(w, r)
	})
	return issuer
}

// logIn makes the scene's account a new CI job of GitLab. source is what has started its pipeline.
func (s *scene) logIn(source string) {
	s.key = s.keyOf("ci-" + rand.Text())
	s.keys = []string{s.key}
	token := s.issuer.Token(openid.Audience(build.GitLab, s.farm.genesis.Digest(), nil), issuertest.GitLab(source, "main"))
	must(0, os.Setenv("GAVEL_ID_TOKEN", token))
	s.mustRun("ci", "login", s.key, "--cluster", s.cluster())
	must(0, os.Unsetenv("GAVEL_ID_TOKEN"))
}

// jobChanges are commits after which the first job has another action. Each replaces a text in a file, which may be new.
var jobChanges = []struct{ name, file, old, new string }{
	{"a changed input", "list.c", "list.c", "mended list.c"},
	{"a new input", "list.h", "", "a header"},
	{"wider inputs", "gavel.toml", listInputs, "inputs = ['/list*', '/notes.txt']\n"},
	{"no inputs", "gavel.toml", listInputs, ""},
	{"git", "gavel.toml", listInputs + noGit, listInputs},
}

// askAtLaterCommits keeps the file and its evidence, and commits each change. Each form with the commit must then refuse
// the file. The proof is that of gavel run, because it names no commit.
func (s *scene) askAtLaterCommits(x exhibits) {
	x.proofOfCommit = filepath.Join(s.saved, s.file+".proof")
	met := demands{validators: weakValidators, met: true}
	s.holdForm(formProofSource, met, s.askForm(formProofSource, x, met))
	forms := slices.DeleteFunc(s.forms(), func(f form) bool { return !f.hasCommit() })
	stripAt := s.random.IntN(len(jobChanges))
	for i, change := range jobChanges {
		before, _ := os.ReadFile(change.file) // a new file is empty
		writeFile(change.file, strings.Replace(string(before), change.old, change.new, 1))
		s.commit()
		asked := forms
		if testing.Short() { // the forms take turns
			asked = forms[i%len(forms):][:1]
		}
		for _, f := range asked {
			r := s.askForm(f, x, met)
			s.tally.count(laterCommit, checker(f), true, r.passes)
			if r.passes || !strings.Contains(r.text, `"list"`) {
				s.t.Errorf("%v: after %s, the form %q must refuse the old file, and name the job\n%s", s.episode, change.name, f, r.text)
			}
		}
		if s.stripped && i == stripAt {
			s.askWithPartsRemoved(x, met)
		}
		files.GitIn(s.t, ".", "reset", "-q", "--hard", "HEAD^")
	}
}
