package resultcheck

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/internal/proof/gather"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// This file compares a step's arguments and variables with those of the action in Bazel's graph.

// comparison is the result of comparing a step's command with the command in Bazel's graph. The zero value means that
// they are equal.
type comparison struct {
	// differs describes the difference, or is empty. The text completes the sentence "it was built …".
	differs string
	// unknown is true if the graph lacks a part of the command, so that the two commands cannot be compared in full.
	unknown bool
}

// compareCommand compares a step's arguments and variables with those of the node's action in Bazel's graph.
func (g *graphWalk) compareCommand(n *node, s *gather.Step) comparison {
	switch a := n.action; {
	case n.past:
		return comparison{}
	case g.Shipment.run != nil && g.answered[s.Action]: // Bazel has asked for this very command in this run
		return comparison{}
	case a.test():
		return compareTest(a, s)
	case a.template():
		return comparison{unknown: true}
	}
	arguments := g.compareArguments(n.action, s)
	if arguments.differs != "" {
		return arguments
	}
	variables := g.Shipment.compareVariables(n.action, s)
	variables.unknown = variables.unknown || arguments.unknown
	return variables
}

// compareTest compares a test step's arguments with those in Bazel's graph, because a run with --test_arg may have
// tested less. The graph does not record --test_filter, so the comparison of a filtered run is unknown. Other variables
// are not compared, because the graph has few of them.
func compareTest(test *action, s *gather.Step) comparison {
	if len(test.argv) > 0 && !slices.EqualFunc(test.argv, s.Recipe.Argv, sameText) {
		return comparison{differs: "with other arguments than the graph has"}
	}
	filtered := slices.ContainsFunc(s.Recipe.Env, func(v attest.EnvVar) bool { return v.Name == "TESTBRIDGE_TEST_ONLY" })
	return comparison{unknown: filtered}
}

// javaCompilers are the mnemonics of Java's compile actions. Bazel may drop jars from their arguments when it runs
// them.
var javaCompilers = []string{"Javac", "JavacTurbine", "Turbine"}

func (g *graphWalk) compareArguments(a *action, s *gather.Step) comparison {
	if g.sameArguments(a.argv, s) {
		return comparison{}
	}
	trees := g.Shipment.graph.treesOf(a)
	if len(trees) > 0 && g.sameArguments(g.expandDirectories(a.argv, trees, s), s) {
		return comparison{}
	}
	namesTree := func(tree *artifact) bool { // a rule may write the files of a directory in any form
		return slices.ContainsFunc(a.argv, func(arg string) bool { return strings.Contains(arg, tree.path) })
	}
	if slices.ContainsFunc(trees, namesTree) || slices.Contains(javaCompilers, a.mnemonic) {
		return comparison{unknown: true}
	}
	return comparison{differs: "by another command than the graph has"}
}

// expandDirectories replaces each argument that ends in a generated directory with one argument for each file that the step has there.
func (g *graphWalk) expandDirectories(argv []string, trees []*artifact, s *gather.Step) (expanded []string) {
	for _, arg := range argv {
		at := slices.IndexFunc(trees, func(tree *artifact) bool { return strings.HasSuffix(arg, tree.path) })
		if at < 0 {
			expanded = append(expanded, arg)
			continue
		}
		dir, _ := g.inputAt(s.Recipe, trees[at].path)
		if !dir.dir {
			continue
		}
		files, _ := g.survey.Blobs().Inputs(dir.Digest) // graphWalk.directory reports an error
		for _, f := range contentOf(arg, prefixPaths(arg, files)...).files {
			expanded = append(expanded, f.Path)
		}
	}
	return expanded
}

// sameArguments reports whether a step's arguments, with its parameter files expanded, equal the arguments in Bazel's
// graph.
func (g *graphWalk) sameArguments(graph []string, s *gather.Step) bool {
	step := s.Recipe.Argv
	for ; len(step) > 0; step = step[1:] {
		if len(graph) > 0 && sameText(graph[0], step[0]) {
			graph = graph[1:]
			continue
		}
		file, found := g.parameterFile(s.Recipe, step[0])
		if !found {
			return false
		}
		graph, found = withoutParameters(graph, file)
		if !found {
			return false
		}
		if len(graph) > 0 && graph[0] == step[0] { // Bazel 4 lists a linker's parameters, and then their file too
			graph = graph[1:]
		}
	}
	return len(graph) == 0
}

// inheritedPaths are the variables that a command inherits unless --incompatible_strict_action_env is set.
var inheritedPaths = []string{"PATH", "LD_LIBRARY_PATH"}

// compilerVariables are the environment variables that Bazel 4 gives to C++ actions but omits from its graph.
var compilerVariables = []pair{{"PWD", "/proc/self/cwd"}, {"PATH", "/bin:/usr/bin:/usr/local/bin"}}

// imageVariables are the environment variables that the farm sets for each command that runs in an image.
var imageVariables = []pair{{"LANG", "C.UTF-8"}, {"LC_ALL", ""}}

func (s *Shipment) compareVariables(a *action, step *gather.Step) (c comparison) {
	has := map[string]string{}
	for _, v := range step.Recipe.Env {
		has[v.Name] = v.Value
	}
	for _, v := range a.env {
		if value, set := has[v.Key]; !set || !sameText(v.Value, value) {
			return comparison{differs: fmt.Sprintf("with another value of the variable %s than the graph has", v.Key)}
		}
	}
	inImage := build.ImageOf(step.Recipe.Root) != ""
	unlisted := len(a.env) == 0 && (a.mnemonic == "CppCompile" || a.mnemonic == "CppLink")
	for _, v := range step.Recipe.Env {
		listed := slices.ContainsFunc(a.env, func(p pair) bool { return p.Key == v.Name })
		switch {
		case listed, s.inherits(v.Name, v.Value), inImage && v.Name == "PATH", unlisted && slices.Contains(compilerVariables, pair{v.Name, v.Value}):
		case inImage && slices.Contains(imageVariables, pair{v.Name, v.Value}):
		case unlisted, inImage: // the farm adds an image's own variables, and a step does not tell them from Bazel's
			c.unknown = true
		default:
			return comparison{differs: fmt.Sprintf("with the variable %s, which neither the graph nor the environment has", v.Name)}
		}
	}
	if s.run != nil && s.usesShellVariables(has["PATH"]) && !buildsTool(a) {
		for _, name := range s.run.ActionVariables {
			_, set := has[name]
			c.unknown = c.unknown || !set // the graph does not say whether the action inherits variables
		}
	}
	return c
}

// usesShellVariables reports whether a command with this PATH uses Bazel's default shell environment, and so gets the
// variables of --action_env. Any other command sets its own variables.
func (s *Shipment) usesShellVariables(path string) bool {
	return path != "" && (s.inherits("PATH", path) || slices.Contains(compilerVariables, pair{"PATH", path}))
}

// inherits reports whether a command may have inherited a variable with this value from the shell that started Bazel.
// If the gate did not run Bazel itself, it can only compare with its own environment. That may be another shell's, so
// any value of a search path is then accepted.
func (s *Shipment) inherits(name, value string) bool {
	if s.run != nil {
		return slices.ContainsFunc(s.run.Variables[name], func(inRun string) bool { return sameText(inRun, value) })
	}
	own, set := os.LookupEnv(name)
	return set && sameText(own, value) || slices.Contains(inheritedPaths, name)
}

// buildsTool reports whether an action builds a tool that the build itself runs. --action_env does not apply to such an
// action.
func buildsTool(a *action) bool {
	configuration := configurationOf(a.outputs[0].path)
	return configuration == "host" || strings.Contains(configuration, "-exec")
}
