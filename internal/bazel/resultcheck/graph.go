package resultcheck

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// Graph is Bazel's action graph, as bazel aquery prints it (analysis_v2.proto).
type Graph struct {
	artifacts map[string]*artifact // by path
	tests     []*action
	testDirs  map[string]*action   // a test by the directory of its logs
	runfiles  map[string][]*action // the actions that gather runfiles, by target
	hasTrees  bool                 // an action other than a test makes a directory
	ofAspects []*action
	targets   map[string]*target // by their labels as the graph prints them, and as Bazel's events do
}

// target is a rule that has an action in the graph.
type target struct {
	label          string          // as the graph prints it
	configurations map[string]bool // the checksums of those in which the rule itself has an action
}

// artifact is a file or a directory that an action reads or writes.
type artifact struct {
	path  string
	tree  bool
	maker *action // nil for a source, and for a file whose action the query left out
}

type action struct {
	target, mnemonic string
	aspects          []string // that have made the action
	argv             []string
	// env has the variables that the graph lists. It lacks those that the command inherits from Bazel's caller.
	env []pair
	// requirements are the keys of the action's execution requirements, such as no-remote.
	requirements []string
	// text is the content that Bazel itself writes for this action, as far as the graph records it.
	text ownText
	// prunes is true if Bazel reruns the action only when an input changes that the action really used, such as an included
	// header.
	prunes  bool
	inputs  []*depset
	outputs []*artifact
}

// pair is a key and a value: an environment variable, an execution requirement or a template's substitution.
type pair struct{ Key, Value string }

// depset is a set of artifacts that several actions may share.
type depset struct {
	files []*artifact
	sets  []*depset
}

// The mnemonics of actions that Bazel carries out itself.
var (
	linksInput     = []string{"Symlink", "ExecutableSymlink", "SolibSymlink"}
	writesText     = []string{"FileWrite", "TemplateExpand"}
	gathersRunfile = []string{"Middleman", "RunfilesTree"}
	writesOther    = []string{"SymlinkTree", "SourceSymlinkManifest", "RepoMappingManifest", "UnresolvedSymlink", "CppModuleMap", "BaselineCoverage", "TranslateBuildInfo"}
)

func (a *action) is(mnemonics []string) bool {
	return len(a.argv) == 0 && slices.Contains(mnemonics, a.mnemonic)
}

func (a *action) test() bool { return a.mnemonic == "TestRunner" }

// copies reports whether the action is one of the copying actions of Skylib and bazel-lib, which ask to run locally.
func (a *action) copies() bool { return a.mnemonic == "CopyFile" || a.mnemonic == "CopyDirectory" }

// linksPath reports whether the action makes a symbolic link to an arbitrary path, rather than to one of its inputs.
// Bazel 4 has no separate mnemonic for that.
func (a *action) linksPath() bool {
	return a.is([]string{"UnresolvedSymlink"}) || a.is(linksInput) && len(allInputs(a)) == 0
}

// template reports whether Bazel expands the action into one command for each file of a directory. The graph does not
// list those commands.
func (a *action) template() bool {
	return len(a.argv) == 0 && !a.is(linksInput) && !a.is(gathersRunfile) && slices.ContainsFunc(a.outputs, func(o *artifact) bool { return o.tree })
}

// command reports whether the action runs a program. Bazel carries out all other actions itself.
func (a *action) command() bool { return len(a.argv) > 0 || a.test() || a.template() }

func (g *Graph) add(a *action) {
	for _, o := range a.outputs {
		if o.maker == nil { // targets may share an action, and the graph then has it once for each
			o.maker = a
		}
		g.hasTrees = g.hasTrees || o.tree && !a.test()
	}
	if len(a.aspects) > 0 {
		g.ofAspects = append(g.ofAspects, a)
	}
	switch {
	case a.test():
		g.tests = append(g.tests, a)
		g.testDirs[a.logDir()] = a
	case a.is(gathersRunfile):
		g.runfiles[a.target] = append(g.runfiles[a.target], a)
	}
}

// logDir returns the directory of a test's log. Each shard and each run of a test has its own.
func (a *action) logDir() string {
	at := slices.IndexFunc(a.outputs, func(o *artifact) bool { return path.Base(o.path) == "test.log" })
	return path.Dir(a.outputs[max(0, at)].path)
}

// artifactAt returns the artifact with this path, or else the directory artifact that contains the path, or nil.
func (g *Graph) artifactAt(name string) *artifact {
	for at := name; strings.Contains(at, "/"); at = path.Dir(at) {
		if a := g.artifacts[at]; a != nil && (a.maker != nil || a.tree) && (at == name || !a.maker.gathers()) {
			return a
		}
		if at == "/" {
			break
		}
	}
	return g.artifacts[name]
}

// hasSource reports whether a path is a source of the graph, or lies in a directory that is one.
func (g *Graph) hasSource(name string) bool {
	for at := name; at != "." && at != "/"; at = path.Dir(at) {
		if g.artifacts[at] != nil {
			return true
		}
	}
	return false
}

func (a *action) gathers() bool { return a != nil && a.is(gathersRunfile) }

// actionOf returns the action that declares one of these outputs of a step, or nil.
func (g *Graph) actionOf(outputs []string) *action {
	for _, output := range outputs {
		name, generated := lineage.GeneratedPath(output)
		if !generated {
			continue
		}
		if test := g.testDirs[path.Dir(name)]; test != nil {
			return test
		}
		if a := g.artifactAt(name); a != nil && a.maker != nil {
			return a.maker
		}
	}
	return nil
}

// treesOf returns the generated directories that an action reads.
func (g *Graph) treesOf(a *action) []*artifact {
	if !g.hasTrees {
		return nil
	}
	return slices.DeleteFunc(allInputs(a), func(in *artifact) bool { return !in.tree })
}

// allInputs returns each input of some actions once.
func allInputs(of ...*action) (files []*artifact) {
	var queue []*depset
	for _, a := range of {
		queue = append(queue, a.inputs...)
	}
	seen := map[any]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		set := queue[0]
		if seen[set] {
			continue
		}
		seen[set] = true
		queue = append(queue, set.sets...)
		for _, f := range set.files {
			if !seen[f] {
				seen[f] = true
				files = append(files, f)
			}
		}
	}
	return files
}
