package gate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// MaxGraphBytes limits the text of a graph, which is read whole. That is enough for some 300,000 compiler commands.
const MaxGraphBytes = 1 << 30

// Graph is Bazel's action graph, as bazel aquery --output=jsonproto prints it (analysis_v2.proto).
type Graph struct {
	artifacts map[string]*artifact // by path
	tests     []*action
	testDirs  map[string]*action   // a test by the directory of its logs
	runfiles  map[string][]*action // the actions that gather runfiles, by target
	hasTrees  bool                 // an action other than a test makes a directory
}

// artifact is a file or a directory that an action reads or writes.
type artifact struct {
	path  string
	tree  bool
	maker *action // nil for a source, and for a file whose action the query left out
}

type action struct {
	target, mnemonic string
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

// printedGraph is the part of the printed graph that the gate reads.
type printedGraph struct {
	Artifacts []struct {
		ID, PathFragmentID uint32
		IsTreeArtifact     bool
	}
	Actions []struct {
		TargetID                            uint32
		Mnemonic                            string
		DiscoversInputs                     bool
		Arguments                           []string
		InputDepSetIDs, OutputIDs           []uint32
		EnvironmentVariables, ExecutionInfo []pair
		ownText
	}
	Targets []struct {
		ID    uint32
		Label string
	}
	DepSetOfFiles []struct {
		ID                                     uint32
		DirectArtifactIDs, TransitiveDepSetIDs []uint32
	}
	PathFragments []fragment
}

// fragment is one component of a path, as the printed graph stores paths.
type fragment struct {
	ID, ParentID uint32
	Label        string
}

// ReadGraph reads the output of bazel aquery --output=jsonproto.
func ReadGraph(from io.Reader) (*Graph, error) {
	text, err := io.ReadAll(io.LimitReader(from, MaxGraphBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading Bazel's graph: %w", err)
	}
	text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
	switch {
	case len(text) > MaxGraphBytes:
		return nil, fmt.Errorf("the graph has more than %d GiB: query only the targets that you ship", MaxGraphBytes>>30)
	case len(text) == 0:
		return nil, errors.New("the graph is empty, so bazel aquery may have failed")
	case bytes.HasPrefix(text, []byte{0xff, 0xfe}), bytes.HasPrefix(text, []byte{0xfe, 0xff}):
		return nil, errors.New("the graph was saved as UTF-16: save it as UTF-8, or pipe bazel aquery into --graph -")
	}
	var printed printedGraph
	if err := json.Unmarshal(text, &printed); err != nil {
		return nil, fmt.Errorf("the graph is not the whole output of bazel aquery --output=jsonproto: %w", err)
	}
	g, err := printed.link()
	if err != nil {
		return nil, fmt.Errorf("the graph cannot be used: %w", err)
	}
	return g, nil
}

// link replaces the ids of the printed graph with pointers.
func (p *printedGraph) link() (*Graph, error) {
	g := &Graph{artifacts: map[string]*artifact{}, testDirs: map[string]*action{}, runfiles: map[string][]*action{}}
	artifacts, err := p.linkArtifacts(g)
	if err != nil {
		return nil, err
	}
	sets, err := p.linkDepsets(artifacts)
	if err != nil {
		return nil, err
	}
	labels := map[uint32]string{}
	for _, t := range p.Targets {
		labels[t.ID] = plainLabel(t.Label)
	}
	var commands, unknown bool
	for _, printed := range p.Actions {
		a := &action{target: labels[printed.TargetID], mnemonic: printed.Mnemonic, argv: printed.Arguments, prunes: printed.DiscoversInputs}
		a.env = printed.EnvironmentVariables
		a.text = printed.ownText
		for _, requirement := range printed.ExecutionInfo {
			a.requirements = append(a.requirements, requirement.Key)
		}
		if a.inputs, err = lookUp(sets, printed.InputDepSetIDs); err != nil {
			return nil, err
		}
		if a.outputs, err = lookUp(artifacts, printed.OutputIDs); err != nil {
			return nil, err
		}
		if len(a.outputs) == 0 {
			return nil, errors.New("an action has no outputs: query without --noinclude_artifacts")
		}
		g.add(a)
		commands = commands || len(a.argv) > 0
		unknown = unknown || !a.is(slices.Concat(linksInput, writesText, gathersRunfile, writesOther))
	}
	switch {
	case len(p.Actions) == 0:
		return nil, errors.New("it has no action: query the targets that you have built, as in 'deps(//...)'")
	case unknown && !commands: // each command would pass as an action of Bazel's own
		return nil, errors.New("no action has arguments: query without --noinclude_commandline")
	}
	return g, nil
}

func (p *printedGraph) linkArtifacts(g *Graph) (map[uint32]*artifact, error) {
	fragments := map[uint32]fragment{}
	for _, f := range p.PathFragments {
		fragments[f.ID] = f
	}
	byID := map[uint32]*artifact{}
	for _, printed := range p.Artifacts {
		var names []string
		for id := printed.PathFragmentID; id != 0 || len(names) == 0; id = fragments[id].ParentID {
			f, ok := fragments[id]
			if !ok || len(names) > lineage.MaxDepth || len(f.Label) > lineage.MaxPathBytes {
				return nil, fmt.Errorf("artifact %d has no valid path", printed.ID)
			}
			names = append(names, f.Label)
		}
		slices.Reverse(names)
		name := strings.Join(names, "/")
		if g.artifacts[name] == nil {
			g.artifacts[name] = &artifact{path: name, tree: printed.IsTreeArtifact}
		}
		byID[printed.ID] = g.artifacts[name]
	}
	return byID, nil
}

func (p *printedGraph) linkDepsets(artifacts map[uint32]*artifact) (sets map[uint32]*depset, err error) {
	sets = map[uint32]*depset{}
	for _, printed := range p.DepSetOfFiles {
		sets[printed.ID] = new(depset)
	}
	for _, printed := range p.DepSetOfFiles {
		set := sets[printed.ID]
		if set.files, err = lookUp(artifacts, printed.DirectArtifactIDs); err != nil {
			return nil, err
		}
		if set.sets, err = lookUp(sets, printed.TransitiveDepSetIDs); err != nil {
			return nil, err
		}
	}
	return sets, nil
}

func lookUp[T any](all map[uint32]*T, ids []uint32) ([]*T, error) {
	found := make([]*T, len(ids))
	for i, id := range ids {
		if found[i] = all[id]; found[i] == nil {
			return nil, fmt.Errorf("it uses the id %d, but does not define it", id)
		}
	}
	return found, nil
}

func (g *Graph) add(a *action) {
	for _, o := range a.outputs {
		if o.maker == nil { // targets may share an action, and the graph then has it once for each
			o.maker = a
		}
		g.hasTrees = g.hasTrees || o.tree && !a.test()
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

// plainLabel returns one spelling for the labels //app, //app:app, @//app:app and @@//app:app.
func plainLabel(label string) string {
	if rest := strings.TrimLeft(label, "@"); strings.HasPrefix(rest, "//") {
		label = rest
	}
	if strings.Contains(label, "//") && !strings.Contains(label, ":") {
		label += ":" + path.Base(label)
	}
	return label
}
