package resultcheck

import (
	"bytes"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
)

// scene is a workspace in which lib.c becomes lib, and lib becomes app.
type scene struct {
	*fakeFarm
	Question
	rules           []rule
	disk            files
	named, accepted []string
	// more has further fields of the graph's actions, by their first outputs.
	more map[string]map[string]any
	// events, unless nil, makes the shipment that of a run.
	events *Run
}

func newScene() *scene {
	return &scene{
		fakeFarm: newFakeFarm(), named: paths("app"),
		rules: []rule{compileLib, {"app", "CppLink", "link", paths(bin + "lib"), paths(bin + "app")}},
		disk:  files{"lib.c": "source", bin + "app": "A"},
	}
}

func (s *scene) compile(is assurance.Assurance) *fakeStep {
	return s.run("compile", files{"lib.c": "source"}, files{bin + "lib": "L"}, is)
}

func (s *scene) link() *fakeStep {
	return s.run("link", files{bin + "lib": "L"}, files{bin + "app": "A"}, confirmed)
}

// got adds answers to the record of the invocation.
func (s *scene) got(steps ...*fakeStep) { s.Answers = append(s.Answers, answers(steps...).Answers...) }

// linkFrom replaces the rule of app, and adds its step.
func (s *scene) linkFrom(inGraph []string, read files) {
	s.rules[1].in = inGraph
	s.run("link", read, files{bin + "app": "A"}, confirmed)
}

// withTest adds a test whose runfiles have app and a source.
func (s *scene) withTest() (runfiles files) {
	s.rules = append(s.rules,
		rule{"a_test", "Symlink", "", paths("a.sh"), paths(bin + "a_test")},
		rule{"a_test", "Middleman", "", paths(bin+"a_test", bin+"app", "data.txt"), paths("bazel-out/k8-fastbuild/internal/_middlemen/a_test-runfiles")},
		rule{"a_test", "TestRunner", "a_test", paths("bazel-out/k8-fastbuild/internal/_middlemen/a_test-runfiles"), paths(logDir("a_test") + "/test.log")})
	maps.Copy(s.disk, files{"a.sh": "script", "data.txt": "data"})
	s.named = nil
	const dir = bin + "a_test.runfiles/main/"
	return files{dir + "a_test": "script", dir + "app": "A", dir + "data.txt": "data", dir + "__init__.py": ""}
}

func (s *scene) wants(t *testing.T, want string) *Report {
	t.Helper()
	work := workspace(t, s.disk)
	var names []string
	for _, name := range s.named {
		names = append(names, filepath.Join(work, "bazel-bin", name))
	}
	graph := must(ReadGraph(bytes.NewReader(printGraphWith(s.more, s.rules...))))
	if s.events == nil {
		s.Shipment = must(NewShipment(graph, work, names, s.accepted))
	} else {
		s.events.Workspace = work
		s.events.ExecRoot = execRootOf(work)
		s.Shipment = must(ShipmentOf(graph, s.events, s.accepted))
	}
	s.Read = func(context.Context, []lineage.Digest) map[lineage.Sum][]byte { return s.blobs }
	return s.fakeFarm.wants(t, s.Question, want)
}

func TestEachCommandBelowAFileNeedsAConfirmedStep(t *testing.T) {
	const localLib, oldLib = "local lib, local app with lib", "outdated lib, outdated app with lib"
	for name, c := range map[string]struct {
		make func(*scene)
		want string
	}{
		"a cold build":                   {func(s *scene) { s.got(s.compile(confirmed), s.link()) }, ""},
		"a build that had nothing to do": {func(s *scene) { s.compile(confirmed); s.link() }, ""},
		"a local command":                {func(s *scene) { s.got(s.link()) }, localLib},
		"a local last command":           {func(s *scene) { s.got(s.compile(confirmed)) }, "local app"},
		"its upload names it once": {func(s *scene) {
			s.got(s.link())
			s.Uploads = []Upload{{Outputs: paths(bin + "lib")}}
		}, "uploaded lib, local app with lib"},
		"an unsampled earlier step": {func(s *scene) { s.compile(unsampled); s.link() }, "weak lib, weak app with lib"},
		"one that was confirmed later": {func(s *scene) {
			s.got(s.compile(unsampled), s.link())
			s.compile(confirmed)
		}, ""},
		"a withdrawn earlier step": {func(s *scene) { s.compile(withdrawn); s.link() }, "refuted lib, refuted app with lib"},
		"the same bytes at another path": {func(s *scene) {
			s.run("compile", files{"lib.c": "source"}, files{bin + "other": "L"}, confirmed)
			s.link()
		}, localLib},
		"a file of an older source": {func(s *scene) {
			s.got(s.compile(confirmed), s.link())
			s.disk["lib.c"] = "edited"
		}, oldLib},
		"an edit that changes no output": {func(s *scene) {
			s.got(s.compile(confirmed), s.link())
			s.disk["lib.c"] = "edited"
			s.run("compile", files{"lib.c": "edited"}, files{bin + "lib": "L"}, confirmed)
		}, ""},
		"a source was added": {func(s *scene) {
			s.got(s.compile(confirmed), s.link())
			s.rules[0].in = paths("lib.c", "more.c")
			s.disk["more.c"] = "more"
		}, oldLib},
		"a source was removed": {func(s *scene) {
			s.got(s.run("compile", files{"lib.c": "source", "debug.c": "debug"}, files{bin + "lib": "L"}, confirmed), s.link())
		}, oldLib},
		"a newer input is on disk":         {func(s *scene) { s.compile(confirmed); s.link(); s.disk[bin+"lib"] = "newer" }, "outdated app"},
		"a source that is not on disk":     {func(s *scene) { s.compile(confirmed); s.link(); delete(s.disk, "lib.c") }, ""},
		"a file of an older command":       {func(s *scene) { s.compile(confirmed); s.link(); s.rules[0].command = "compile -O2" }, oldLib},
		"a graph with other flags":         {func(s *scene) { s.got(s.compile(confirmed), s.link()); s.rules[0].command = "compile -O2" }, oldLib},
		"a refuted file from a disk cache": {func(s *scene) { s.refute(files{bin + "lib": "L"}); s.link() }, "refuted lib, refuted app with lib"},
		"one that equals a verified file": {func(s *scene) {
			s.compile(confirmed)
			s.link()
			s.refute(files{bin + "lib": "L"})
		}, "refuted lib, refuted app with lib"},
		"one whose panel was split": {func(s *scene) {
			s.compile(confirmed)
			s.link()
			s.refute(files{bin + "lib": "L"}).Assurance = varying
		}, "varies lib, varies app with lib"},
		"one that was delivered as not reproducible": {func(s *scene) {
			s.compile(confirmed)
			s.link()
			s.run("compile -new", nil, files{bin + "lib": "L"}, varying)
		}, "varies lib, varies app with lib"},
		"until this id has a confirmed one": {func(s *scene) {
			s.got(s.compile(confirmed))
			s.link()
			s.refute(files{bin + "lib": "L"})
		}, ""},
		"one that has no verdict yet": {func(s *scene) {
			s.compile(confirmed)
			s.link()
			s.compile(assurance.Assurance{})
		}, "incomplete: has no verdict yet"},
		"a silent coordinator may have given one": {func(s *scene) {
			s.compile(confirmed)
			s.link()
			s.silent = "coordinator-2"
			s.Provisional = true
		}, "incomplete: coordinator-2"},
		"a graph without the dependencies": {func(s *scene) { s.got(s.compile(confirmed), s.link()); s.rules = s.rules[1:] }, "incomplete: lacks the action that makes"},
		"a changed link beside a good file": {func(s *scene) {
			s.got(s.compile(confirmed), s.link())
			s.rules = append(s.rules, rule{"link", "Symlink", "", paths("lib.c"), paths(bin + "link")})
			s.disk[bin+"link"] = "changed"
			s.named = paths("link", "app")
		}, "incomplete: from another version of lib.c"},
		"an input that the graph lacks":    {func(s *scene) { s.linkFrom(nil, files{bin + "extra": "X"}) }, "outdated app"},
		"an empty file of a local command": {func(s *scene) { s.linkFrom(paths(bin+"lib"), files{bin + "lib": ""}) }, localLib},
		"a stamp and a repository": {func(s *scene) {
			s.linkFrom(paths("bazel-out/stable-status.txt", "external/z/z.h"), files{"bazel-out/stable-status.txt": "v1", "external/z/z.h": "z"})
		}, ""},
		"a repository that was fetched again": {func(s *scene) {
			s.linkFrom(paths("external/z/z.h"), files{"external/z/z.h": "z"})
			s.disk["external/z/z.h"] = "again"
		}, ""},
		"an edit in a local repository": {func(s *scene) {
			s.linkFrom(paths("external/z/z.h"), files{"external/z/z.h": "z"})
			maps.Copy(s.disk, files{"external/z": "-> ../../my work/z", "z/z.h": "edited"})
		}, "outdated app"},
		"steps that need each other": {func(s *scene) {
			s.run("compile", files{"lib.c": "source", bin + "app": "A"}, files{bin + "lib": "L"}, confirmed)
			s.link()
		}, "incomplete: from its own output"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			c.make(s)
			s.wants(t, c.want)
		})
	}
}

func TestTheGateGoesThroughBazelsOwnActions(t *testing.T) {
	for mnemonic, read := range map[string]string{"Symlink": "L", "TemplateExpand": "expanded"} {
		s := newScene()
		s.rules = append(s.rules, rule{"own", mnemonic, "", paths(bin + "lib"), paths(bin + "own")})
		s.linkFrom(paths(bin+"own"), files{bin + "own": read})
		if mnemonic == "TemplateExpand" {
			s.wants(t, "incomplete: lib is not on disk")
			s.disk[bin+"lib"] = "L"
		}
		s.wants(t, "local lib, local app with lib")
		s.compile(confirmed)
		s.wants(t, "")
		if mnemonic == "TemplateExpand" {
			s.disk[bin+"own"] = "expanded with another text"
			s.wants(t, "outdated app")
		}
	}
}

func TestADirectoryIsConfirmedAsAWhole(t *testing.T) {
	made := files{bin + "lib/a": "1", bin + "lib/sub/b": "2", bin + "lib/link": "-> a"}
	const local = "local lib, local app with lib"
	for _, c := range []struct {
		read files
		want string
	}{
		{files{bin + "lib/a": "1", bin + "lib/sub/b": "2", bin + "lib/link": "1"}, ""},
		{files{bin + "lib/a": "1"}, local},
		{files{bin + "lib/a": "1", bin + "lib/sub/b": "2"}, local},
		{nil, local},
		{files{bin + "lib/a": "1", bin + "lib/sub/b": "2", bin + "lib/more": "3"}, local},
		{files{bin + "lib/a": "1", bin + "lib/sub/b": "2", bin + "lib/link": "forged"}, "local lib/a, local lib with lib/a, local app with lib/a"},
	} {
		s := newScene()
		s.rules[0].out = paths(bin + "lib/")
		s.run("compile", files{"lib.c": "source"}, made, confirmed)
		s.linkFrom(paths(bin+"lib/"), c.read)
		s.wants(t, c.want)
	}
}

// Bazel runs a command for each file of a directory, and the graph shows an action without arguments.
func TestATemplateOfCommandsIsNotBazelsOwn(t *testing.T) {
	s := newScene()
	s.rules[0] = rule{"lib", "CppCompileActionTemplate", "", paths("lib.c"), paths(bin + "lib/")}
	s.rules[0].in = paths(bin + "sources/")
	s.rules = append(s.rules, rule{"sources", "Genrule", "generate", nil, paths(bin + "sources/")})
	s.disk[bin+"sources/a.c"] = "a"
	s.linkFrom(paths(bin+"lib/"), files{bin + "lib/a.o": "1", bin + "lib/b.o": "2"})
	s.run("compile a", nil, files{bin + "lib/a.o": "1"}, confirmed)
	s.wants(t, "local sources, local lib/b.o, local app with sources")
	s.run("compile b", nil, files{bin + "lib/b.o": "2"}, confirmed)
	s.run("generate", nil, files{bin + "sources/a.c": "a"}, confirmed)
	s.wants(t, "")
}

func TestATestNeedsARunWithTodaysInputs(t *testing.T) {
	const noRun = "incomplete: no passed run of the test //:a_test"
	s := newScene()
	runfiles := s.withTest()
	s.link()
	test := s.run("a_test", runfiles, nil, confirmed)
	s.wants(t, noRun)
	s.got(s.run("a_test", files{logDir("a_test") + "/test.log": "log"}, nil, confirmed)) // Bazel turns the log into test.xml
	s.wants(t, noRun)
	failed := confirmed
	failed.Failed = true
	s.got(s.run("a_test", runfiles, nil, failed)) // and then it passed locally
	s.wants(t, noRun)
	s.got(test)
	s.wants(t, "local lib, local app with lib, local a_test with lib")
	s.compile(confirmed)
	s.wants(t, "")
	for _, name := range paths("a.sh", "data.txt", bin+"app") {
		was := s.disk[name]
		s.disk[name] = "changed"
		s.wants(t, noRun)
		s.disk[name] = was
	}
}

func TestARunfileAtAnotherPathIsCheckedToo(t *testing.T) {
	s := newScene()
	runfiles := s.withTest()
	delete(runfiles, bin+"a_test.runfiles/main/app")
	runfiles[bin+"a_test.runfiles/tools/program"] = "A"
	s.got(s.run("a_test", runfiles, nil, confirmed), s.compile(confirmed))
	s.wants(t, "local app, local a_test with app")
	s.rules = slices.DeleteFunc(s.rules, func(r rule) bool { return r.mnemonic == "Middleman" })
	s.wants(t, "incomplete: lacks the runfiles")
}

func TestAnAcceptedTargetExcusesOnlyItsOwnOutputs(t *testing.T) {
	for name, c := range map[string]struct {
		accepted string
		make     func(*scene)
		want     string
	}{
		"an action that does not reproduce": {"//:lib", func(s *scene) { s.got(s.compile(varying), s.link()) }, "excused //:lib 1"},
		"its early answer": {"//:lib", func(s *scene) {
			s.Answers = append(s.Answers, s.run("compile", nil, files{bin + "lib": "other"}, varying).early(files{bin + "lib": "L"}), s.link().answer())
		}, "excused //:lib 1"},
		"its early answer of an earlier id": {"//:lib", func(s *scene) { s.refute(files{bin + "lib": "L"}).Assurance = varying; s.link() }, "excused //:lib 1"},
		"a local command with its upload": {"//:lib", func(s *scene) {
			s.link()
			s.Uploads = []Upload{{Outputs: paths(bin + "lib")}}
		}, "excused //:lib 1"},
		"not what it reads":        {"//:app", func(s *scene) { s.compile(varying); s.link() }, "varies lib, varies app with lib"},
		"nor what it read locally": {"//:app", func(s *scene) { s.disk[bin+"lib"] = "L" }, "local lib, excused //:app 1"},
		"nor a refuted file":       {"//:lib", func(s *scene) { s.refute(files{bin + "lib": "L"}); s.link() }, "refuted lib, refuted app with lib"},
		"nor a refuted answer": {"//:app", func(s *scene) {
			s.got(s.compile(confirmed))
			s.Answers = append(s.Answers, s.run("link", nil, files{bin + "app": "right"}, confirmed).early(files{bin + "app": "A"}))
		}, "refuted app"},
		"a test that ran locally": {"//:a_test", func(s *scene) { s.withTest(); s.compile(confirmed); s.link() }, "excused //:a_test 1"},
		"but not its inputs":      {"//:a_test", func(s *scene) { s.withTest(); s.link() }, "local lib, local app with lib, excused //:a_test 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.accepted = paths(c.accepted)
			c.make(s)
			s.wants(t, c.want)
		})
	}
}

// A cold build needs no question about single files, however many it has.
func TestTheRecordExplainsAColdBuildAlone(t *testing.T) {
	s := newScene()
	s.got(s.compile(confirmed), s.link())
	s.fakeFarm.wants(t, s.Question, "")
	withoutGraph := s.calls
	s.calls = 0
	s.wants(t, "")
	if s.calls != withoutGraph {
		t.Errorf("the gate asks the farm %d times with a graph, and %d times without", s.calls, withoutGraph)
	}
}

// Bazel does not compile a file again when a header changes that the file does not include. The step then has the old header.
func TestOnlyAnUnusedHeaderMayBeOld(t *testing.T) {
	const oldLib, oldHeader = "outdated lib, outdated app with lib", "outdated header, outdated lib with header, outdated app with header"
	for name, c := range map[string]struct {
		included string
		change   func(*scene)
		want     string
	}{
		"both are unused":                    {"", func(*scene) {}, ""},
		"the source header is used":          {"./my\\ lib.h", func(*scene) {}, oldLib},
		"the generated one is used":          {bin + "header", func(*scene) {}, oldLib},
		"and it is not on disk":              {bin + "header", func(s *scene) { delete(s.disk, bin+"header") }, oldHeader},
		"the old one is today's":             {"", func(s *scene) { s.disk[bin+"header"] = "old H" }, oldHeader},
		"the old one was never confirmed":    {"", func(s *scene) { s.steps[0].Assurance = unsampled }, "weak header, weak lib with header, weak app with header"},
		"its target has gone":                {"", func(s *scene) { s.rules = s.rules[:2]; s.rules[0].in = paths("lib.c") }, ""},
		"the compiled file has changed":      {"", func(s *scene) { s.disk["lib.c"] = "edited" }, oldLib},
		"the farm lacks the compiler's list": {"", func(s *scene) { delete(s.blobs, headerListOf(&gather.Step{Checked: s.steps[1].Checked}).Digest) }, "incomplete: list of headers"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.rules = append(s.rules, rule{"header", "Genrule", "generate", paths("header.in"), paths(bin + "header")})
			s.rules[0] = rule{"lib", "CppCompile", "cc lib.c", paths("lib.c", "my lib.h", bin+"header"), paths(bin + "lib")}
			list := bin + "lib: lib.c \\\n " + c.included + "\n"
			s.blobs.Add([]byte(list))
			s.run("generate -old", files{"header.in": "old"}, files{bin + "header": "old H"}, confirmed)
			s.run("cc lib.c", files{"lib.c": "source", "my lib.h": "old", bin + "header": "old H"}, files{bin + "lib": "L", bin + "lib.d": list}, confirmed)
			s.link()
			maps.Copy(s.disk, files{"my lib.h": "new", "header.in": "new", bin + "header": "new H"})
			c.change(s)
			s.wants(t, c.want)
		})
	}
}

// Bazel 7 downloads only what is needed, and leaves the rest of a directory out.
func TestADirectoryNeedNotBeDownloaded(t *testing.T) {
	made := files{bin + "lib/a": "1", bin + "lib/b": "2"}
	for want, all := range map[string][]files{
		"":             {{bin + "lib": emptyDirectory}, {bin + "lib/b": "2"}, made},
		"outdated app": {{bin + "lib/b": "newer"}, {bin + "lib/c": "3"}},
	} {
		for _, downloaded := range all {
			s := newScene()
			s.rules[0].out = paths(bin + "lib/")
			s.run("compile", files{"lib.c": "source"}, made, confirmed)
			s.linkFrom(paths(bin+"lib/"), made)
			maps.Copy(s.disk, downloaded)
			s.wants(t, want)
		}
	}
}

// A run kept the forged file of an earlier run, and ran a test with it. Bazel then replaced the file and ran the test again, but the
// first answer kept the gate red.
func TestARunPassesOnceItHasReplacedAnEarlierForgery(t *testing.T) {
	const spoiled = "refuted a_test with a_test.runfiles/main/app"
	s := newScene()
	runfiles := s.withTest()
	s.events = &Run{Tests: map[string][]string{"//:a_test": nil}}
	s.refute(files{bin + "app": "forged"})
	forged := maps.Clone(runfiles)
	forged[bin+"a_test.runfiles/main/app"] = "forged"
	s.disk[bin+"app"] = "forged"
	s.got(s.run("a_test", forged, nil, confirmed))
	s.wants(t, "refuted app, "+spoiled)

	s.got(s.compile(confirmed), s.link(), s.run("a_test", runfiles, nil, confirmed))
	s.wants(t, "refuted app, refuted a_test with app") // the forgery is still on disk
	s.disk[bin+"app"] = "A"
	s.wants(t, "")
	s.events = nil // a kept id does not say which answer Bazel has used
	s.wants(t, spoiled)
}
