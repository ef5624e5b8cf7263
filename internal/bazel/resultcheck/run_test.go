package resultcheck

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const runfilesOfRun = "bazel-out/k8-fastbuild/internal/_middlemen/run-runfiles"

// Bazel's events name neither an executable outside its rule's files nor a validation, and the gate passed both.
func TestAHiddenOutputIsJudged(t *testing.T) {
	for name, hidden := range map[string]string{"a file": bin + "app", "the runfiles of a program": runfilesOfRun} {
		for app, want := range map[string]string{"A": "", "local": "local app"} {
			t.Run(name+" with "+app, func(t *testing.T) {
				s := newScene()
				s.withLauncher()
				s.got(s.compile(confirmed), s.link())
				s.disk[bin+"app"] = app
				s.events = &Run{Outputs: []Output{{Path: hidden, Group: "_hidden"}}}
				s.wants(t, want)
			})
		}
	}
}

func TestAHiddenOutputThatIsNotOnDiskIsAskedFor(t *testing.T) {
	s := newScene()
	s.compile(confirmed)
	s.link()
	delete(s.disk, bin+"app")
	s.events = &Run{Outputs: []Output{{Path: bin + "app", Group: "_validation"}}}
	if r := s.wants(t, "incomplete: is not on disk"); !slices.Equal(r.Repair.Ask, paths(bin+"app")) {
		t.Errorf("the repair is %+v", r.Repair)
	}
}

func TestTheOutputsOfATopLevelAspectAreJudgedIfTheyAreOnDisk(t *testing.T) {
	work := workspace(t, files{bin + "app": "A"})
	g := must(ReadGraph(bytes.NewReader(printGraph(newScene().rules...))))
	for _, a := range []*action{g.artifacts[bin+"lib"].maker, g.artifacts[bin+"app"].maker} {
		a.aspects = paths("@@//:r.bzl%lint")
		g.add(a)
	}
	for aspect, want := range map[string]int{"//:r.bzl%lint": 1, "//:r.bzl%other": 0} {
		s := must(ShipmentOf(g, &Run{Workspace: work, ExecRoot: execRootOf(work), Aspects: paths(aspect)}, nil))
		if s.Files() != want {
			t.Errorf("with the aspect %s the run has %d files, want %d", aspect, s.Files(), want)
		}
	}
}

func TestTheInputsOfAnAspectsRemoteCommandAreJudged(t *testing.T) {
	for answered, want := range map[bool]string{false: "", true: "local lib, local app with lib"} {
		s := newScene()
		if answered {
			s.got(s.link())
		}
		work := workspace(t, files{"lib.c": "source"})
		g := must(ReadGraph(bytes.NewReader(printGraph(s.rules...))))
		link := g.artifacts[bin+"app"].maker
		link.aspects = paths("//:r.bzl%lint")
		g.add(link)
		s.Shipment = must(ShipmentOf(g, &Run{Workspace: work, ExecRoot: execRootOf(work), Aspects: link.aspects}, nil))
		s.fakeFarm.wants(t, s.Question, want)
	}
}

func TestTheGraphMustHaveTheRunsConfiguration(t *testing.T) {
	work := workspace(t, nil)
	g := must(ReadRunGraph(bytes.NewReader(printGraph(compileLib))))
	g.targets["//:lib"].configurations["c1"] = true
	for checksum, want := range map[string]int{"c1": 0, "c2": 1} {
		run := &Run{Workspace: work, ExecRoot: execRootOf(work), Configurations: map[string]string{"@@//:lib": checksum, "//:an_alias": "c3"}}
		if s := must(ShipmentOf(g, run, nil)); len(s.omitted) != want {
			t.Errorf("the configuration %s gives %q", checksum, s.omitted)
		}
	}
}

func TestARunOfSourcesAloneHasAnEmptyGraph(t *testing.T) {
	work := workspace(t, nil)
	run := &Run{Workspace: work, ExecRoot: execRootOf(work)}
	f := newFakeFarm()
	f.wants(t, Question{Shipment: must(ShipmentOf(must(ReadRunGraph(strings.NewReader(""))), run, nil))}, "")
	run.Outputs = []Output{{Path: bin + "app"}}
	f.wants(t, Question{Shipment: must(ShipmentOf(must(ReadRunGraph(strings.NewReader(""))), run, nil))}, "incomplete: its graph lacks the action")
}

func TestARunsTextsAreCompared(t *testing.T) {
	for text, want := range map[string]string{"launch": "", "other": "incomplete: another text of"} {
		s := newScene()
		s.withLauncher()
		s.got(s.compile(confirmed), s.link())
		s.events = &Run{Outputs: []Output{{Path: bin + "run"}}, Texts: map[string]string{bin + "run": text}}
		s.wants(t, want)
	}
}

func TestAMergedReportOfCoverageFailsARunOnlyIfItIsRefuted(t *testing.T) {
	const report = coverageReports + "_coverage_report.dat"
	s := newScene()
	s.events = &Run{}
	s.got(s.run("merge", nil, files{report: "R"}, varying))
	s.wants(t, "")
	s.got(s.run("merge again", nil, files{report: "F"}, withdrawn))
	s.wants(t, "refuted "+report)
}

// The gate said that Bazel had run such a test locally, and advised a flag that changes nothing.
func TestATestWithAnOutdatedInputIsNotCalledLocal(t *testing.T) {
	s := newScene()
	runfiles := s.withTest()
	s.got(s.compile(confirmed), s.link(), s.run("a_test", runfiles, nil, confirmed))
	s.events = &Run{Tests: map[string][]string{"//:a_test": nil}}
	s.disk["data.txt"] = "edited"
	r := s.wants(t, "incomplete: from another version of data.txt")
	if len(r.Repair.Flags) > 0 || !slices.Contains(r.Repair.Ask, logDir("a_test")+"/test.log") {
		t.Errorf("the repair is %+v", r.Repair)
	}
}

func TestALinkToTheSystemPassesOnlyIfTheGraphStatesIt(t *testing.T) {
	for name, c := range map[string]struct {
		target, stated, want string
		listed               int
	}{
		"as the graph states":       {"/bin/sh", "/bin/sh", "", 1},
		"to a file that is missing": {"/no/such/python", "/no/such/python", "", 1},
		"unknown to the graph":      {"/dev/null", "", "local link", 0},
		"with another target":       {"/dev/null", "/bin/sh", "local link, incomplete: another text of", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.rules = append(s.rules, rule{"link", "UnresolvedSymlink", "", nil, paths(bin + "link")})
			s.more = map[string]map[string]any{bin + "link": {"unresolvedSymlinkTarget": c.stated}}
			s.disk[bin+"link"] = "-> " + c.target
			s.named = paths("link")
			s.wants(t, c.want)
			if links := s.Shipment.SystemLinks(); len(links) != c.listed {
				t.Errorf("the listed links are %q", links)
			}
		})
	}
}

func TestAPathOfTheBuildIsNoSystemPath(t *testing.T) {
	work := workspace(t, files{"out": "-> /bin/sh", "../in": "-> $ROOT/" + bin})
	d := openDisk(work)
	for _, name := range paths("bin/sh", work+"/out", work+"/../in", d.execRoot+"/../../server") {
		if d.isSystemPath(name) {
			t.Errorf("%s counts as a path of the system", name)
		}
	}
}

func TestAGraphSaysWhatMoreARunNeeds(t *testing.T) {
	const tools = "bazel-out/k8-opt-exec/bin/"
	s := newScene()
	s.withTest()
	s.withLauncher()
	s.rules = append(s.rules,
		rule{"unused", "SourceSymlinkManifest", "", nil, paths(bin + "unused.runfiles_manifest")},
		rule{"app", "Lint", "lint", paths(tools+"lint/sub/check", tools+"external/fmt+/fmt", "bazel-out/stable-status.txt"), paths(bin + "app.lint")})
	maps.Copy(s.disk, files{"lint/BUILD.bazel": "", "external/fmt+/BUILD": ""})
	work := workspace(t, s.disk)
	g := must(ReadGraph(bytes.NewReader(printGraph(s.rules...))))
	run := &Run{
		Workspace: work, ExecRoot: execRootOf(work), Tests: map[string][]string{"@@//:a_test": nil},
		Outputs: []Output{{Path: runfilesOfRun}, {Path: bin + "app.lint"}},
	}
	got := fmt.Sprint(g.WantedTexts(run), g.MissingPackages(run), g.TestsWith(run, paths(bin+"lib")), g.TestsWith(run, paths(bin+"run")))
	if want := "[" + bin + "run] [//lint @@fmt+//] [@@//:a_test] []"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
