package webui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/testkit/audittest"
)

// tell stores an invocation of an account with one action.
func (h *history) tell(as *audittest.Party, run, target, mnemonic string, build []byte) {
	h.must(h.Farm.TakeNotes(h.tb.Context(), as.ID, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{
		{Kind: gavelv1.InvocationNote_KIND_BUILT, Invocation: run, Target: target, Mnemonic: mnemonic, Build: build},
	}}))
}

func TestOnlyItsTeamSeesWhatABuildIsCalled(t *testing.T) {
	h := newHistory(t, 1, 0)
	all, owner, other := h.newestFirst(), h.requesters[0], h.requesters[1]
	newest := all[slices.IndexFunc(all, func(b settledBuild) bool { return b.Build.Requester == owner.ID && b.Build.Contest == nil })].Build
	paths := []string{"/", "/builds", fmt.Sprintf("/builds?q=%x", newest.ID), fmt.Sprintf("/build/%x", newest.ID)}
	for _, c := range []struct{ run, target, mnemonic, want string }{
		{buildevents.JobsPrefix + "1", "secret-job", display.JobMnemonic, ">secret-job"},
		{"bazel", "//:secret", "CppCompile", ">//:secret (CppCompile)"},
	} {
		h.Farm.Bazel = bazelruns.Open(bazelruns.Config{})
		h.tell(owner, c.run, c.target, c.mnemonic, newest.ID[:])
		h.tell(other, "theirs", "//:claimed", "Genrule", newest.ID[:])
		for _, path := range paths {
			h.logIn(owner)
			if page := h.read(path, http.StatusOK); !strings.Contains(page, c.want) || strings.Contains(page, "(Job)") {
				t.Errorf("%s lacks %q, or has a job's mnemonic", path, c.want)
			}
			h.logIn(other)
			page := h.read(path, http.StatusOK)
			h.cookie = ""
			if page += h.read(path, http.StatusOK); strings.Contains(page, c.target) || strings.Contains(page, "//:claimed") {
				t.Errorf("%s names the build for a stranger:\n%s", path, page)
			}
		}
	}
}

func TestListsNameABuildByItsJobProjectAndCommit(t *testing.T) {
	h := newHistory(t, 1, 0)
	all, owner := h.newestFirst(), h.requesters[0]
	newest := all[slices.IndexFunc(all, func(b settledBuild) bool { return b.Build.Requester == owner.ID && b.Build.Contest == nil })].Build
	const run = buildevents.JobsPrefix + "1"
	h.tell(owner, run, "lint", display.JobMnemonic, newest.ID[:])
	h.must(h.Farm.TakeNotes(t.Context(), owner.ID, &gavelv1.InvocationNotes{Batch: 2, Notes: []*gavelv1.InvocationNote{
		{Invocation: run, Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: strings.Repeat("c0ffee", 6)},
		{Invocation: run, Mnemonic: display.ProjectMnemonic, Output: "<b>shop"},
	}}))
	for _, path := range []string{"/", "/builds", fmt.Sprintf("/builds?q=%x", newest.ID), "/market"} {
		h.logIn(owner)
		if page := h.read(path, http.StatusOK); !strings.Contains(page, ">lint</a> <small>&lt;b&gt;shop at c0ffeec0ffee<") {
			t.Errorf("%s does not name the build:\n%s", path, page)
		}
		h.logIn(h.requesters[1])
		page := h.read(path, http.StatusOK)
		h.cookie = ""
		page += h.read(path, http.StatusOK)
		if strings.Contains(page, "shop") || strings.Contains(page, "c0ffee") || strings.Contains(page, ">lint<") {
			t.Errorf("%s names the build for a stranger:\n%s", path, page)
		}
	}
}

func TestTheFrontPageBeginsWithTheLatestRuns(t *testing.T) {
	h := newHistory(t, 1, 0)
	h.tell(h.requesters[0], "own", "//:a", "", nil)
	h.tell(h.requesters[0], buildevents.JobsPrefix+"own", "lint", display.JobMnemonic, nil)
	h.tell(h.requesters[1], "theirs", "//:b", "", nil)
	page := h.read("/", http.StatusOK)
	top, _, _ := strings.Cut(page, "Builds under way")
	if !strings.Contains(top, `"/bazel/own"`) || !strings.Contains(top, ">gavel run #own<") || strings.Contains(page, "/bazel/theirs") {
		t.Errorf("the page should begin with the reader's two runs:\n%s", top)
	}
}
