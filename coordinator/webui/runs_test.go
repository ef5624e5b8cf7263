package webui

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/testkit/audittest"
)

// tellRun stores a run with one job from the cache. Without a command and a branch, it has the notes of release 818b05d0.
func (h *history) tellRun(as *audittest.Party, id, command, project, branch, commit string) {
	notes := []*gavelv1.InvocationNote{
		{Kind: gavelv1.InvocationNote_KIND_CACHED, Target: "lint", Mnemonic: display.JobMnemonic},
		{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: buildevents.Succeeded},
		{Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: commit},
		{Mnemonic: display.ProjectMnemonic, Output: project},
	}
	if command != "" {
		notes = append(notes, &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMAND, Detail: command},
			&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BRANCH, Detail: branch})
	}
	for _, n := range notes {
		n.Invocation = buildevents.JobsPrefix + id
	}
	h.must(h.Farm.TakeNotes(h.tb.Context(), as.ID, &gavelv1.InvocationNotes{Batch: 1, Notes: notes}))
}

func TestRunsAreListedByProjectBranchAndCommit(t *testing.T) {
	h := newHistory(t, 1, 0)
	owner := h.requesters[0]
	h.tellRun(owner, "A", "run test", "shop", "main", "c0ffee11")
	h.tellRun(owner, "B", "release v1", "shop", "main-2", "c0ffee22")
	h.tellRun(owner, "C", "run <i>", "<b>\u202e", `a&b="<img>`, "<script>")
	h.tellRun(owner, "D", "", "shop", "", "abcdef33")
	h.tellRun(h.requesters[1], "E", "run", "theirs", "secret", "c0ffee11")
	h.tell(owner, "of-bazel", "//:a", "", nil)
	listed := func(path string) (ids string) {
		page := h.read(path, http.StatusOK)
		for _, id := range []string{"A", "B", "C", "D", "E"} {
			if strings.Contains(page, `"/bazel/`+buildevents.JobsPrefix+id+`"`) {
				ids += id
			}
		}
		if found := regexp.MustCompile("<[bi]>|<img>|<script>|>[^<]*\u202e|theirs<|secret<|of-bazel").FindString(page); found != "" {
			t.Errorf("%s has %q", path, found)
		}
		return ids
	}
	for query, want := range map[string]string{
		"": "ABCD", "project=shop": "ABD", "project=sho": "", "project=shop&branch=main": "A", "commit=C0FFEE": "AB", "commit=ffee": "",
		"branch=a%26b%3D%22%3Cimg%3E": "C", "project=shop&branch=&commit=+abc": "D",
	} {
		if got := listed("/runs?" + query); got != want {
			t.Errorf("%q lists %q, want %q", query, got, want)
		}
	}
	page := h.read("/runs", http.StatusOK)
	for _, want := range []string{">shop: gavel run test #A<", ">shop: gavel release v1 #B<", ">shop: gavel run #D<", "1 job, 1 from the cache", `"/runs?branch=main&amp;project=shop"`} {
		if !strings.Contains(page, want) {
			t.Errorf("the list lacks %q:\n%s", want, page)
		}
	}
	page = h.read("/bazel/"+buildevents.JobsPrefix+"A", http.StatusOK)
	if !strings.Contains(page, "<title>shop: gavel run test #A ") || !strings.Contains(page, `aria-current="page">Runs<`) || !strings.Contains(page, ">lint<") {
		t.Errorf("a run's page lacks its title, its tab or its cached job:\n%s", page)
	}
	if got := listed("/bazel/" + buildevents.JobsPrefix + "C"); strings.ContainsAny(got, "ABDE") {
		t.Errorf("a run's page names the runs %s", got)
	}
	h.cookie = ""
	if got := listed("/runs"); got != "" {
		t.Errorf("a reader without a login sees %q", got)
	}
}

func TestARunWithAWarningIsNoPlainPass(t *testing.T) {
	h := newHistory(t, 1, 0)
	id := buildevents.JobsPrefix + "W"
	h.must(h.Farm.TakeNotes(t.Context(), h.requesters[0].ID, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{
		{Invocation: id, Kind: gavelv1.InvocationNote_KIND_BUILT, Target: "test", Mnemonic: display.JobMnemonic, Detail: buildevents.WarningPrefix + "its report has <b>no tests"},
		{Invocation: id, Kind: gavelv1.InvocationNote_KIND_STATE, Detail: buildevents.Succeeded},
		{Invocation: id, Mnemonic: display.ProjectMnemonic, Output: "shop"},
	}}))
	const badge = `<span class="badge warn">warning</span>`
	for _, c := range [][2]string{{"/runs", badge}, {"/runs", badge}, {"/bazel/" + id, badge}, {"/bazel/" + id, "its report has &lt;b&gt;no tests"}} {
		if page := h.read(c[0], http.StatusOK); !strings.Contains(page, c[1]) {
			t.Errorf("%s lacks %s:\n%s", c[0], c[1], page)
		}
	}
}

// The pages showed a broken commit as passed, although only the run's uncommitted edits had repaired it.
func TestARunWithUncommittedEditsIsMarked(t *testing.T) {
	h := newHistory(t, 1, 0)
	const badge = ">uncommitted edits<"
	h.tellRun(h.requesters[0], "A", "run", "shop", "main", "c0ffee11")
	if strings.Contains(h.read("/runs", http.StatusOK), badge) {
		t.Error("the run of a clean checkout is marked")
	}
	id := buildevents.JobsPrefix + "E"
	h.must(h.Farm.TakeNotes(t.Context(), h.requesters[0].ID, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{
		{Invocation: id, Kind: gavelv1.InvocationNote_KIND_BUILT, Target: "test", Mnemonic: display.JobMnemonic},
		{Invocation: id, Mnemonic: display.ProjectMnemonic, Output: "shop", Detail: display.UncommittedEdits},
	}}))
	for _, path := range []string{"/runs", "/runs", "/bazel/" + id} { // the second list comes from a cache
		if page := h.read(path, http.StatusOK); !strings.Contains(page, badge) {
			t.Errorf("%s has no mark:\n%s", path, page)
		}
	}
}

// bazelWords matches Bazel's words in the text that a page shows or speaks.
var bazelWords = regexp.MustCompile(`(?i)(?:>|label="|placeholder=")[^<>"]*\b(?:invocation|action|target|mnemonic)s?\b`)

func TestARunIsShownWhileItLasts(t *testing.T) {
	h := newHistory(t, 1, 0)
	all, owner := h.newestFirst(), h.requesters[0]
	built := all[slices.IndexFunc(all, func(b settledBuild) bool { return b.Build.Requester == owner.ID && b.Build.Contest == nil })].Build.ID
	const id = buildevents.JobsPrefix + "L"
	var count int64
	tell := func(notes ...*gavelv1.InvocationNote) {
		for _, n := range notes {
			count++
			n.Invocation, n.Sequence = id, count
		}
		h.must(h.Farm.TakeNotes(t.Context(), owner.ID, &gavelv1.InvocationNotes{Batch: uint64(count), Notes: notes}))
	}
	job := func(kind gavelv1.InvocationNote_Kind, name, detail string, build []byte) *gavelv1.InvocationNote {
		return &gavelv1.InvocationNote{Kind: kind, Target: name, Mnemonic: display.JobMnemonic, Detail: detail, Build: build}
	}
	state := func(s string) *gavelv1.InvocationNote {
		return &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: s}
	}
	shows := func(path string, wants ...string) {
		t.Helper()
		page := h.read(path, http.StatusOK)
		for _, want := range wants {
			if !regexp.MustCompile(want).MatchString(page) {
				t.Errorf("%s lacks %s:\n%s", path, want, page)
			}
		}
		if found := bazelWords.FindAllString(page, -1); found != nil {
			t.Errorf("%s has %q", path, found)
		}
	}
	const page, mark = "/bazel/" + id, ">uncommitted edits<"
	tell(&gavelv1.InvocationNote{Mnemonic: display.ProjectMnemonic, Output: "shop", Detail: display.UncommittedEdits}, state(buildevents.Running),
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: "c0ffee11"},
		job(0, "compile", display.JobWaiting, nil), job(0, "<b>test", display.JobWaiting, nil))
	tell(job(0, "compile", display.JobRunning, built[:]))
	for _, path := range []string{"/", "/runs?project=shop", page} {
		shows(path, "shop: gavel run #L", ">running<", mark, "0 of 2 jobs done. Running: compile")
	}
	shows(page, fmt.Sprintf(`/build/%x[^>]*>compile</a>.{0,50}>running<`, built), `>&lt;b&gt;test<.{0,50}>waiting<`)
	shows("/builds?q=compile", "shop: gavel run #L", mark)
	shows(fmt.Sprintf("/builds?q=%x", built), ">compile</a> <small>shop at c0ffee11, uncommitted edits<")
	shows(fmt.Sprintf("/build/%x?of=%s", built, id), "<h1>compile ")

	h.logIn(h.requesters[1])
	h.read(page, http.StatusNotFound)
	if got := h.read("/", http.StatusOK) + h.read("/runs", http.StatusOK) + h.read("/builds", http.StatusOK); strings.Contains(got, "compile") || strings.Contains(got, "shop") {
		t.Errorf("a stranger sees the run:\n%s", got)
	}

	h.logIn(owner)
	tell(job(gavelv1.InvocationNote_KIND_FAILED, "compile", "the job failed", built[:]), job(gavelv1.InvocationNote_KIND_DIFFERS, "compile", "flaky", built[:]))
	shows(page, "compile failed", `>&lt;b&gt;test<.{0,50}>waiting<`)
	tell(job(0, "<b>test", display.JobSkipped, nil), state(buildevents.Failed))
	shows(page, "compile failed", mark, `>&lt;b&gt;test<.{0,50}>skipped<`, "1 job has no earlier run")
	shows("/runs", "2 jobs, 1 failed", mark)
}
