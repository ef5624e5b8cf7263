package resultcheck

import (
	"bytes"
	"path/filepath"
	"testing"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Each empty file among runfiles passed, also the output of a command that the query had left out.
func TestOnlyPythonsMarkIsAnEmptyRunfileWithoutAStep(t *testing.T) {
	g := must(ReadGraph(bytes.NewReader(printGraph(compileLib))))
	for _, c := range []struct {
		runfile, text string
		passes        bool
	}{
		{"__init__.py", "", true},
		{"__init__.py", "import os", false},
		{"banned.txt", "", false},
		{"banned.txt", "-> $ROOT/" + bin + "empty", false},
		{"__init__.py", "-> $ROOT/" + bin + "empty", false},
	} {
		const dir = bin + "run.runfiles/main/"
		work := workspace(t, files{bin + "lib": "L", bin + "empty": "", dir + "lib": "-> $ROOT/" + bin + "lib", dir + c.runfile: c.text})
		if _, err := NewShipment(g, work, paths(filepath.Join(work, dir)), nil); (err == nil) != c.passes {
			t.Errorf("the runfile %s with %q gives the error %v", c.runfile, c.text, err)
		}
	}
}

// A test had read another file than today's, but at a path that its rule chose. The gate looked only at today's file.
func TestAStepMustHaveReadTodaysRunfile(t *testing.T) {
	const noRun = "incomplete: no passed run"
	for read, want := range map[string]string{"A": "", "forged": noRun, "": noRun, "-> ../main/data.txt": noRun, "left out": noRun} {
		s := newScene()
		runfiles := s.withTest()
		delete(runfiles, bin+"a_test.runfiles/main/app")
		if read != "left out" {
			runfiles[bin+"a_test.runfiles/tools/program"] = read
		}
		s.got(s.run("a_test", runfiles, nil, confirmed), s.compile(confirmed), s.link())
		s.wants(t, want)
	}
}

// One worker could empty a directory of headers, because the gate did not look for the inputs that a compiler's step lacks.
func TestAnEmptyDirectoryOfHeadersNeedsAStep(t *testing.T) {
	for want, is := range map[string]assurance.Assurance{"": confirmed, "weak headers, weak lib with headers, weak app with headers": unsampled} {
		s := newScene()
		s.rules = append(s.rules, rule{"headers", "Genrule", "generate", nil, paths(bin + "headers/")})
		s.rules[0] = rule{"lib", "CppCompile", "cc lib.c", paths("lib.c", bin+"headers/"), paths(bin + "lib")}
		s.run("generate", nil, files{bin + "headers": ""}, is).Result.Outputs[0] = build.Output{Path: bin + "headers", Type: build.OutputDir}
		s.run("cc lib.c", files{"lib.c": "source"}, files{bin + "lib": "L"}, confirmed)
		s.link()
		s.wants(t, want)
	}
}

func TestACommandsOutputNeedsAStepWhateverItsNameAndContent(t *testing.T) {
	for _, name := range paths("lib.params", "run.runfiles/main/__init__.py") {
		for _, text := range paths("", "-> lib.c", "source") {
			s := newScene()
			s.rules[0].out = paths(bin + name)
			s.run("compile", files{"lib.c": "source"}, files{bin + name: text}, unsampled)
			s.linkFrom(paths(bin+name), files{bin + name: text})
			s.wants(t, "weak "+name+", weak app with "+name)
		}
	}
}

// A query without deps() hid a worker's output behind the name of a file of arguments.
func TestAStepsOutputIsNotBazelsOwnFile(t *testing.T) {
	s := newScene()
	s.linkFrom(paths(bin+"lib.params"), files{bin + "lib.params": "P"})
	s.wants(t, "")
	s.run("compile", nil, files{bin + "lib.params": "P"}, unsampled)
	s.wants(t, "incomplete: lacks the action that makes")
}
