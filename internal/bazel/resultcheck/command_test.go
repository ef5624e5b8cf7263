package resultcheck

import (
	"slices"
	"testing"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

const oldLibAndApp = "outdated lib, outdated app with lib"

// A disk cache answered with an older result of the farm, whose parameter file had another flag.
func TestAParameterFileIsComparedWithTheGraph(t *testing.T) {
	const file = bin + "lib-0.params"
	for name, c := range map[string]struct {
		graph      []string
		step, text string
		want       string
	}{
		"one argument a line":   {paths("compile", "-O2", "a b", "last"), "compile @" + file + " last", "-O2\na b\n", ""},
		"quoted for a shell":    {paths("compile", "it's", "", "a/b.c"), "compile --flagfile=" + file, "'it'\\''s'\n''\na/b.c\n", ""},
		"quoted for gcc":        {paths("compile", `-DA="a b"`), "compile @" + file, `-DA=\"a\ b\"` + "\n", ""},
		"only flags":            {paths("compile", "--a=1", "in", "--b"), "compile @" + file + " in", "--a=1\n--b\n", ""},
		"encoded twice":         {paths("compile", "é"), "compile @" + file, "Ã©\n", ""},
		"a linker of Bazel 4":   {paths("compile", "-lm", "@"+file), "compile @" + file, "-lm\n", ""},
		"another argument":      {paths("compile", "-O2"), "compile @" + file, "-O0\n", oldLibAndApp},
		"one more in the file":  {paths("compile", "-O2"), "compile @" + file, "-O2\n-DDOOR\n", oldLibAndApp},
		"one more in the graph": {paths("compile", "-O2", "-DSAFE"), "compile @" + file, "-O2\n", oldLibAndApp},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.more = map[string]map[string]any{bin + "lib": {"arguments": c.graph}}
			s.got(s.run(c.step, files{"lib.c": "source", file: c.text}, files{bin + "lib": "L"}, confirmed), s.link())
			s.wants(t, c.want)
		})
	}
}

func TestVariablesAreComparedWithTheGraph(t *testing.T) {
	t.Setenv("INHERITED", "here")
	for step, want := range map[string]string{
		"MODE=safe compile":                 "",
		"MODE=safe PATH=/elsewhere compile": "",
		"INHERITED=here MODE=safe compile":  "",
		"INHERITED=old MODE=safe compile":   oldLibAndApp,
		"DEBUG=1 MODE=safe compile":         oldLibAndApp,
		"MODE=open compile":                 oldLibAndApp,
		"compile":                           oldLibAndApp,
	} {
		t.Run(step, func(t *testing.T) {
			s := newScene()
			s.more = map[string]map[string]any{bin + "lib": {"environmentVariables": []pair{{"MODE", "safe"}}}}
			s.run(step, files{"lib.c": "source"}, files{bin + "lib": "L"}, confirmed)
			s.link()
			s.wants(t, want)
		})
	}
}

// The graph of Bazel 4 has no variables for C++.
func TestARunAsksAgainForACommandThatCannotBeCompared(t *testing.T) {
	s := newScene()
	old := s.run("DEBUG=1 compile", files{"lib.c": "source"}, files{bin + "lib": "L"}, confirmed)
	s.link()
	if r := s.wants(t, ""); r.Uncompared != 1 {
		t.Errorf("the report says that %d commands were not compared", r.Uncompared)
	}
	s.events = &Run{Outputs: []Output{{Path: bin + "app"}}}
	if r := s.wants(t, oldLibAndApp); !slices.Equal(r.Repair.Ask, paths(bin+"lib")) {
		t.Errorf("the repair is %+v", r.Repair)
	}
	s.events.Variables = map[string][]string{"DEBUG": {"1"}}
	s.wants(t, "")
	s.events.Variables = nil
	s.got(old)
	s.wants(t, "")
}

func TestTheFilesOfADirectoryMayStandForItInTheArguments(t *testing.T) {
	made := files{bin + "lib/b": "2", bin + "lib/a": "1"}
	for step, uncompared := range map[string]int{"link " + bin + "lib/a " + bin + "lib/b": 0, "link a,b": 1} {
		s := newScene()
		s.rules[0].out = paths(bin + "lib/")
		s.rules[1].in = paths(bin + "lib/")
		s.rules[1].command = "link " + bin + "lib"
		s.run("compile", files{"lib.c": "source"}, made, confirmed)
		s.run(step, made, files{bin + "app": "A"}, confirmed)
		if r := s.wants(t, ""); r.Uncompared != uncompared {
			t.Errorf("%s: %d commands were not compared, want %d", step, r.Uncompared, uncompared)
		}
	}
}

// The farm adds a locale and the image's own variables to a command in an image, and the gate called such a step old.
func TestTheVariablesOfAnImageAreNoDifference(t *testing.T) {
	s := &Shipment{}
	step := &gather.Step{Recipe: &lineage.Recipe{Root: "sha256:01", Env: []attest.EnvVar{{Name: "LANG", Value: "C.UTF-8"}, {Name: "LC_ALL"}}}}
	if c := s.compareVariables(new(action), step); c != (comparison{}) {
		t.Errorf("the locale gives %+v", c)
	}
	step.Recipe.Env = append(step.Recipe.Env, attest.EnvVar{Name: "OF_THE_IMAGE", Value: "1"})
	if c := s.compareVariables(new(action), step); c != (comparison{unknown: true}) {
		t.Errorf("another variable gives %+v", c)
	}
}

func TestARunOfATestWithOtherArgumentsIsNoRunOfIt(t *testing.T) {
	s := newScene()
	runfiles := s.withTest()
	s.got(s.compile(confirmed), s.link(), s.run("a_test", runfiles, nil, confirmed))
	s.wants(t, "")
	s.more = map[string]map[string]any{logDir("a_test") + "/test.log": {"arguments": paths("a_test", "--all")}}
	s.wants(t, "incomplete: no passed run")
}
