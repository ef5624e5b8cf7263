package reapi

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
)

// TestBzlmod puts gavel bazel before a workspace with Bzlmod and the rule sets that Debian packages.
//
// Bazel's execution log of a clean build is the oracle. The gate must count as many commands as the log has. It must also name
// each single command of the log when that command's kind runs locally. Only the known copies pass, and the count covers those.
func TestBzlmod(t *testing.T) {
	longtest.OnlyIn(t, "bzlmod", os.Getenv("GAVEL_TEST_IN_SID") != "")
	s := newShop(t)
	first, logged := s.cleanBuild(t, "test", "//...")
	first.wantGreen(t)
	first.wantCount(t, logged)
	second := s.gavel(t, "test", "//...")
	second.wantGreen(t)
	second.wantCount(t, logged)

	kinds := byMnemonic(logged)
	mnemonics := slices.Sorted(maps.Keys(kinds))
	t.Logf("the log has %d commands of %d kinds: %s", len(logged), len(kinds), mnemonics)

	t.Run("run", s.runsEachProgram)
	t.Run("coverage", s.checksCoverage)
	t.Run("local", func(t *testing.T) {
		for _, mnemonic := range longtest.Some(t, 4, mnemonics) {
			t.Run(mnemonic, func(t *testing.T) { s.noticesLocalCommands(t, kinds[mnemonic], logged) })
		}
	})
	t.Run("local program", s.runsNoLocalProgram)
	t.Run("flags", func(t *testing.T) {
		for _, name := range longtest.Some(t, 3, slices.Sorted(maps.Keys(otherBuilds))) {
			words := strings.Fields(otherBuilds[name])
			t.Run(name, func(t *testing.T) { s.isGreenTwice(t, words[0], words[1:]...) })
		}
	})
	t.Run("target", func(t *testing.T) {
		tests := strings.Fields(s.bazel(t, "query", `kind("_test rule|test_suite", //...)`))
		for _, target := range longtest.Some(t, 6, strings.Fields(s.bazel(t, "query", "//... - attr(target_compatible_with, windows, //...)"))) {
			command := "build"
			if slices.Contains(tests, target) {
				command = "test"
			}
			t.Run(strings.TrimPrefix(target, "//"), func(t *testing.T) { s.isGreenTwice(t, command, target) })
		}
	})
}

// otherBuilds are command lines that change which commands Bazel runs, or what its events say about them.
var otherBuilds = map[string]string{
	"debugging":          "build -c dbg --save_temps //cc/...",
	"files":              "build //java:till_deploy.jar //data:index.txt //data:stock.txt",
	"hidden group alone": "build --output_groups=_source_jars //java/...",
	"no downloads":       "test --remote_download_minimal //...",
	"no links":           "test --nobuild_runfile_links //python/... //shell/...",
	"no validations":     "build --norun_validations //data/...",
	"repeated tests":     "test --runs_per_test=2 //shell/...",
	"run under":          "test --run_under=//shell:traced //cc:price_test",
	"stamped":            "build --stamp //java:till_deploy.jar",
	"tests alone":        "test --build_tests_only //data/... //python/...",
	"validation aspect":  "test --experimental_use_validation_aspect //data/...",
}

// isGreenTwice checks a clean build, and then a build with nothing to do. If it builds one target alone, no other target can lead
// the gate to that target's commands.
func (s *shop) isGreenTwice(t *testing.T, command string, rest ...string) {
	first, logged := s.cleanBuild(t, command, rest...)
	for _, g := range []shopRun{first, s.gavel(t, command, rest...)} {
		g.wantGreen(t)
		g.wantCount(t, logged)
	}
}

// noticesLocalCommands builds the whole workspace with one kind of command on Bazel's machine.
func (s *shop) noticesLocalCommands(t *testing.T, local, all []loggedCommand) {
	kind := local[0]
	command := "build"
	if kind.isTest() {
		command = "test"
	}
	forced := []string{"--strategy=" + kind.Mnemonic + "=local", "//..."}
	s.changeAccount()
	first, logged := s.cleanBuild(t, command, forced...)
	ran := slices.DeleteFunc(byMnemonic(logged)[kind.Mnemonic], func(c loggedCommand) bool { return !c.ranLocally() })
	if len(ran) != len(local) {
		t.Errorf("want these commands to run locally: %q\nThe log has: %q\n%s", local, ran, first)
	}
	second := s.gavel(t, command, forced...) // Bazel has nothing to do
	if kind.isKnownCopy() {
		for _, g := range []shopRun{first, second} {
			g.wantGreen(t)
			g.wantCount(t, logged)
		}
		return
	}
	first.wantRed(t, local, all)
	second.wantRed(t, local, all)

	// The forced commands were the only cause, so the gate's advice leads to a green run.
	s.gavel(t, command, "--strategy="+kind.Mnemonic+"=remote", "//...").wantGreen(t)
}

func (s *shop) runsEachProgram(t *testing.T) {
	for _, program := range []struct {
		target, prints string
		status         int
	}{
		{"//cc:till", "C: 14, © the café", 0},
		{"//java:till", "Java: 14", 0},
		{"//python:till", "Python: 14, north south", 0},
		{"//rust:till", "Rust: 14", 0},
		{"//shell:till", "shell: 14", 0},
		{"//data:open", "open: tea green tea", 3},
	} {
		g := s.gavel(t, "run", program.target, "--", "tea", "green tea")
		_, afterGate, _ := strings.Cut(g.said, "all results held")
		if g.status != program.status || strings.Count(afterGate, program.prints+"\n") != 1 {
			t.Errorf("want a passed gate, then %q and status %d, but %s", program.prints, program.status, g)
		}
	}
}

// The program of //data:open is not among its rule's files.
func (s *shop) runsNoLocalProgram(t *testing.T) {
	s.changeAccount()
	g, logged := s.cleanBuild(t, "run", "--strategy=MakeScript=local", "//data:open", "--", "tea")
	if len(logged) != 1 {
		t.Fatalf("want one command in the log, got %q: %s", logged, g)
	}
	g.wantRed(t, logged, logged)
	if strings.Contains(g.said, "open: tea") {
		t.Errorf("the program ran after a red gate: %s", g)
	}
}

// The command that merges the reports has no target. The gate cannot judge its output, so it must name that file.
func (s *shop) checksCoverage(t *testing.T) {
	const report = "bazel-out/_coverage/_coverage_report.dat"
	args := []string{"--combined_report=lcov", "//cc:price_test", "//shell:till_test"}
	first, logged := s.cleanBuild(t, "coverage", args...)
	judged := slices.DeleteFunc(logged, func(c loggedCommand) bool { return c.makes(report) })
	for _, g := range []shopRun{first, s.gavel(t, "coverage", args...)} {
		g.wantGreen(t)
		g.wantCount(t, judged)
		if _, afterGate, _ := strings.Cut(g.said, "all results held"); !strings.Contains(afterGate, "coverage") {
			t.Errorf("the gate does not say that the coverage data are unverified: %s", g)
		}
	}
	if text := must(os.ReadFile(filepath.Join(s.dir, report)))(t); !strings.Contains(string(text), "cc/price.cc") {
		t.Errorf("the report does not cover cc/price.cc:\n%s", text)
	}

	s.changeAccount()
	g, logged := s.cleanBuild(t, "coverage", append([]string{"--strategy=CppLink=local"}, args...)...)
	links := byMnemonic(logged)["CppLink"]
	if len(links) == 0 {
		t.Fatalf("the log has no link: %s", g)
	}
	g.wantRed(t, links, judged)
}
