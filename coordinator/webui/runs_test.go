package webui

import (
	"net/http"
	"regexp"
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
