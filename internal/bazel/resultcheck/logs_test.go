package resultcheck

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"gavel/internal/assurance"
)

const buildLog = bin + "build.log"

// newLogScene returns a scene of a run in which the command of lib also writes a log. The run has built app.
func newLogScene() *scene {
	s := newScene()
	s.rules[0].out = paths(bin+"lib", buildLog)
	s.disk[buildLog] = "took 3 s"
	s.events = &Run{Outputs: []Output{{Path: bin + "app", Group: "default"}}}
	return s
}

func (s *scene) compileWithLog(is assurance.Assurance) *fakeStep {
	s.logs = paths(buildLog)
	return s.compile(is)
}

func (s *scene) lists(name string, groups ...string) {
	for _, group := range groups {
		s.events.Outputs = append(s.events.Outputs, Output{Path: name, Group: group})
	}
}

func TestADeclaredLogPassesOnlyIfNothingShipsIt(t *testing.T) {
	asked := func(s *scene) { s.lists(buildLog, "logs") }
	for name, c := range map[string]struct {
		change    func(*scene)
		want, why string
		listed    bool
	}{
		"nobody asks for it":   {func(*scene) {}, "", "", false},
		"in a group":           {asked, "", "", true},
		"a validation's":       {func(s *scene) { s.lists(buildLog, "_validation") }, "", "", true},
		"a default output too": {func(s *scene) { s.lists(buildLog, "logs", "default") }, "log build.log", "a default output", false},
		"a hidden output":      {func(s *scene) { s.lists(buildLog, RunfilesGroup) }, "log build.log", "a runfile", false},
		"in an unknown group":  {func(s *scene) { s.lists(buildLog, "") }, "log build.log", "a file to ship", false},
		"named by hand":        {func(s *scene) { s.events = nil; s.named = paths("build.log") }, "log build.log", "a file to ship", false},
		"accepted":             {func(s *scene) { s.lists(buildLog, "default"); s.accepted = paths("//:lib") }, "excused //:lib 1", "", false},
		"not downloaded":       {func(s *scene) { asked(s); delete(s.disk, buildLog) }, "", "", true},
		"known by its digest": {func(s *scene) {
			s.events.Outputs = append(s.events.Outputs, Output{Path: buildLog, Sum: sha256.Sum256([]byte("x")), Group: "logs"})
			delete(s.disk, buildLog)
		}, "", "", true},
		"a directory": {func(s *scene) {
			asked(s)
			delete(s.disk, buildLog)
			s.disk[buildLog+"/a"] = "1"
			s.disk[buildLog+"/b"] = "2"
		}, "", "", true},
		"a runfile too": {func(s *scene) {
			asked(s)
			s.withLauncher()
			s.rules[len(s.rules)-1].in = paths(bin+"run", bin+"app", "data.txt", buildLog)
			s.disk[bin+"run.runfiles_manifest"] += "main/build.log $ROOT/" + buildLog + "\n"
			s.disk[bin+"run.runfiles/main/build.log"] = "-> $ROOT/" + buildLog
			s.lists(bin+"run", "default")
		}, "log build.log", "a runfile", false},
		"behind a link too": {func(s *scene) {
			asked(s)
			s.rules = append(s.rules, rule{"link", "UnresolvedSymlink", "", nil, paths(bin + "link")})
			s.disk[bin+"link"] = "-> build.log"
			s.lists(bin+"link", "default")
		}, "log build.log", "a shipped link", false},
		"an input too": {func(s *scene) {
			asked(s)
			s.rules = append(s.rules, rule{"summary", "Genrule", "summarise", paths(buildLog), paths(bin + "summary")})
			s.disk[bin+"summary"] = "S"
			s.run("summarise", files{buildLog: "took 3 s"}, files{bin + "summary": "S"}, confirmed)
			s.lists(bin+"summary", "logs")
		}, "log build.log, log summary with build.log", "an input", true},
	} {
		for _, when := range paths("now", "earlier") {
			t.Run(name+", built "+when, func(t *testing.T) {
				s := newLogScene()
				steps := []*fakeStep{s.compileWithLog(confirmed), s.link()}
				if when == "now" {
					s.got(steps...)
				} else if name == "not downloaded" {
					c.want = "incomplete: is not on disk"
					c.listed = false
				}
				c.change(s)
				r := s.wants(t, c.want)
				if c.why != "" && len(r.Findings) > 0 && !strings.Contains(r.Findings[0].Why, c.why) {
					t.Errorf("the reason is %q, want %q in it", r.Findings[0].Why, c.why)
				}
				if slices.Contains(r.Logs, buildLog) != c.listed {
					t.Errorf("the listed logs are %q", r.Logs)
				}
			})
		}
	}
}

func TestTheStepOfAListedLogMustBeConfirmed(t *testing.T) {
	s := newLogScene()
	s.events.Outputs = nil
	s.lists(buildLog, "logs")
	s.wants(t, "local build.log")
	s.compileWithLog(unsampled)
	s.wants(t, "weak build.log")
	s.compileWithLog(confirmed)
	s.wants(t, "")
	s.disk["lib.c"] = "edited"
	s.wants(t, "outdated build.log")
}

// A user declares a log after a red run. That run has made the same library, and its verdict stays in the farm's index.
func TestARunBeforeTheDeclarationCastsNoDoubt(t *testing.T) {
	s := newLogScene()
	s.run("compile", files{"lib.c": "source"}, files{bin + "lib": "L", buildLog: "took 2 s"}, varying)
	s.link()
	s.wants(t, "varies lib, varies app with lib")
	s.compileWithLog(confirmed)
	s.wants(t, "")
	s.compileWithLog(varying)
	s.wants(t, "varies lib, varies app with lib")
}

func TestWithoutAGraphAStepMustNotReadALog(t *testing.T) {
	for name, c := range map[string]struct {
		input, text string
		earlier     bool
	}{
		"of this run":           {buildLog, "took 3 s", false},
		"of an earlier run":     {buildLog, "took 3 s", true},
		"that is empty":         {buildLog, "", false},
		"that copies an output": {buildLog, "L", false},
		"among runfiles":        {bin + "tool.runfiles/main/build.log", "L", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLogScene()
			compile := s.compileWithLog(confirmed)
			if !c.earlier {
				s.got(compile)
				if r := s.fakeFarm.wants(t, s.Question, ""); !slices.Equal(r.Logs, paths(buildLog)) {
					t.Errorf("the listed logs are %q", r.Logs)
				}
			}
			s.got(s.run("summarise", files{c.input: c.text}, files{bin + "summary": "S"}, confirmed))
			s.fakeFarm.wants(t, s.Question, "log build.log")
		})
	}
}
