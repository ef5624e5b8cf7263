package webui

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/display"
)

// testRun matches the directory of one run of a test under --runs_per_test. The group is the number of runs.
var testRun = lazyregexp.New(`/run_\d+_of_(\d+)/`)

// flakyTests returns the targets of the tests that both passed and failed with the same inputs.
//
// A test also counts as flaky if the farm rejected one worker's result of it, unless the worker is to blame. The worker
// is to blame if it was the only one convicted, or if the farm also rejected its result of an action that is not a
// test.
func (r run) flakyTests() map[string]bool {
	flaky, suspect := map[string]bool{}, map[string]bool{}
	for _, note := range r.Catches {
		n := runNote{note, r}
		elsewhere := func(c *gavelv1.InvocationNote) bool { return c.Mnemonic != testMnemonic && c.Detail == n.Detail }
		if n.How() == display.ForgerCaught && !strings.Contains(n.Workers(), ", ") || slices.ContainsFunc(r.Catches, elsewhere) {
			suspect[n.Target] = true
		} else if n.Mnemonic == testMnemonic {
			flaky[n.Target] = true
		}
	}
	for _, n := range r.Differences {
		if n.Mnemonic == testMnemonic && !(suspect[n.Target] && slices.Contains(r.Refutations, n)) {
			flaky[n.Target] = true
		}
	}
	failedRuns, runs := map[string]map[string]bool{}, map[string]int{}
	for _, n := range r.Actions {
		if n.Mnemonic != testMnemonic || !bazelruns.Bad(n) {
			continue
		}
		if m := testRun.FindStringSubmatch(n.Output); m != nil {
			if failedRuns[n.Target] == nil {
				failedRuns[n.Target] = map[string]bool{}
			}
			failedRuns[n.Target][m[0]] = true
			runs[n.Target], _ = strconv.Atoi(m[1]) // too large a number is the largest
		}
	}
	for _, n := range r.Tests {
		if n.Detail == "flaky" || n.Detail == "failed" && len(failedRuns[n.Target]) < runs[n.Target] && !r.Incomplete {
			flaky[n.Target] = true
		}
	}
	return flaky
}

// FlakyNames returns a short text that names the invocation's flaky tests, or "" if there are none.
func (r run) FlakyNames() string {
	names := slices.Sorted(maps.Keys(r.flakyTests()))
	switch len(names) {
	case 0:
		return ""
	case 1:
		return clip(names[0])
	}
	return fmt.Sprintf("%s and %d more", clip(names[0]), len(names)-1)
}

// FlakyTest reports whether the page is about a test that ended differently on different machines.
func (p *buildPage) FlakyTest() bool {
	return p.Action != nil && p.Action.Test && p.Overview.Trust == display.NotReproducible
}

func testOf(target string) func(*gavelv1.InvocationNote) bool {
	return func(n *gavelv1.InvocationNote) bool { return n.Target == target && n.Mnemonic == testMnemonic }
}

// withoutTests returns the notes, except those about a run of one of the given tests.
func withoutTests(notes []*gavelv1.InvocationNote, tests map[string]bool) []*gavelv1.InvocationNote {
	return slices.DeleteFunc(slices.Clone(notes), func(n *gavelv1.InvocationNote) bool { return tests[n.Target] && n.Mnemonic == testMnemonic })
}

// flakyProblem returns the single problem card for a flaky test. p describes a failed attempt of the test, if Bazel
// received one.
func (r run) flakyProblem(target string, p problem) problem {
	p.Headline, p.Advice = "Test "+visible(target)+" is flaky", "It both passed and failed with the same inputs."
	if slices.ContainsFunc(r.Refutations, testOf(target)) {
		p.Advice += " Bazel took an early answer, and most machines then had the other outcome."
	}
	if slices.ContainsFunc(r.Catches, testOf(target)) {
		p.Advice += " A forged outcome would look the same, so see the page Workers if this test is otherwise steady."
	}
	return p
}
