package check

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/policy"
)

// The graph has four kinds of nodes. A step needs its input root. A directory needs its directories and its inputs.
// An input needs its content, unless it is a leaf. A content needs one of the steps that made it. Steps share the
// nodes of equal directories at equal paths, so a tree of headers that a thousand steps read is looked at once.

// graph is what a proof says, before any signature is checked.
type graph struct {
	proof    *lineage.Proof
	blobs    lineage.Blobs
	steps    []*step
	contents map[identity]*content
	places   map[place]*node // the directories and inputs
	entries  int
	usedBlob map[lineage.Sum]bool
	shared   [2]*tree // of other clients, and of Bazel
	trees    []*tree
}

// step is an action of the proof.
type step struct {
	node
	lineage.Step
	action *lineage.Action
	result *build.Manifest // nil if it cannot be read
	recipe *lineage.Recipe // nil until the file reaches the step
	needed bool
	// broken says why its result or its blobs cannot be read.
	broken error

	// These are known once its build is checked. A step with a fault explains nothing.
	fault     string
	worker    string
	assurance assurance.Assurance
	evidence  policy.Evidence
}

// identity is the digest of a file or the target of a symbolic link.
type identity struct {
	sum    lineage.Sum
	target string
}

// content is an output of steps.
type content struct {
	node
	producers []*step
}

// input is a file at one path.
type input struct {
	node
	place
	class class
	made  *content // nil if no step has it among its outputs
	// otherMode says that it differs from the commit's file only in its executable bit.
	otherMode bool
}

// place is a directory or an input in a tree.
type place struct {
	tree *tree
	path string // of a directory with a slash at its end
	identity
	executable bool
}

// tree is a group of steps whose inputs are from the same directory of a commit: the actions of one client of the
// Remote Execution API, or one submitted build.
type tree struct {
	bazel    bool
	whole    bool // the requester says that the inputs are a commit's tree
	beside   bool // the sources lie beside packages
	packages map[lineage.Sum]bool
	inputs   []*input
	prefix   string // in the commit
}

// newGraph reads the steps' results, and the inputs of all steps that the file reaches.
func newGraph(p *lineage.Proof, file lineage.Sum) *graph {
	g := &graph{proof: p, blobs: lineage.NewBlobs(p.Blobs), contents: map[identity]*content{}, places: map[place]*node{}, usedBlob: map[lineage.Sum]bool{}}
	for i := range p.Builds {
		g.addBuild(&p.Builds[i])
	}
	queue := []*content{g.contents[identity{sum: file}]}
	seen := map[*content]bool{nil: true}
	for i := 0; i < len(queue); i++ {
		if c := queue[i]; !seen[c] {
			seen[c] = true
			for _, s := range c.producers {
				if !s.needed {
					s.needed, s.broken = true, g.load(s, &queue)
				}
			}
		}
	}
	return g
}

func (g *graph) addBuild(b *lineage.Build) {
	var rows []*build.Manifest
	whole := new(build.Manifest)
	errWhole := wire.Decode(b.Manifest, whole)
	errRows := errWhole
	if errWhole == nil && slices.ContainsFunc(b.Actions, func(a lineage.Action) bool { return a.Row != lineage.Alone }) {
		rows, errRows = lineage.Results(whole, b.Ends)
	}
	for i := range b.Actions {
		a := &b.Actions[i]
		s := &step{Step: lineage.Step{Build: b.ID, Row: a.Row}, action: a}
		s.node.step = s
		switch {
		case len(a.Refuted) > 0:
			s.result = new(build.Manifest)
			s.broken = wire.Decode(a.Refuted, s.result)
		case a.Row == lineage.Alone:
			s.result, s.broken = whole, errWhole
		case a.Row >= 0 && a.Row < len(rows):
			s.result = rows[a.Row]
		case errRows != nil:
			s.broken = errRows
		default:
			s.broken = errors.New("its shift has no such row")
		}
		if g.steps = append(g.steps, s); s.broken != nil {
			s.result = nil
			continue
		}
		for _, o := range s.result.Outputs {
			if o.Type != build.OutputDir {
				g.produced(identity{o.Digest, o.Target}, s)
			}
		}
	}
}

func (g *graph) produced(id identity, by *step) {
	c := g.contents[id]
	if c == nil {
		c = &content{node: node{either: true}}
		g.contents[id] = c
	}
	if n := len(c.producers); n == 0 || c.producers[n-1] != by {
		c.producers = append(c.producers, by)
	}
}

// load reads a step's action and inputs, and appends the inputs that steps made to found.
func (g *graph) load(s *step, found *[]*content) (err error) {
	if len(s.action.Refuted) > 0 {
		return nil
	}
	if s.recipe, err = g.blobs.Recipe(s.action.Digest); err != nil {
		return err
	}
	g.usedBlob[s.action.Digest], g.usedBlob[s.recipe.Command.SHA256] = true, true
	root, err := g.directory(place{tree: g.treeOf(s), identity: identity{sum: s.recipe.InputRoot.SHA256}}, 0, found)
	if err == nil {
		s.needs = []*node{root}
	}
	return err
}

func (g *graph) treeOf(s *step) *tree {
	r := s.recipe
	t := &tree{bazel: slices.ContainsFunc(r.Outputs, generated), whole: r.Source != "", beside: r.Beside, packages: map[lineage.Sum]bool{}}
	for _, p := range r.Packages {
		t.packages[p.Digest.SHA256] = true
	}
	if (t.bazel || s.Row != lineage.Alone) && !t.whole && !t.beside && len(t.packages) == 0 {
		shared := &g.shared[0]
		if t.bazel {
			shared = &g.shared[1]
		}
		if *shared != nil {
			return *shared
		}
		*shared = t
	}
	g.trees = append(g.trees, t)
	return t
}

func (g *graph) directory(at place, depth int, found *[]*content) (*node, error) {
	if n := g.places[at]; n != nil {
		return n, nil
	}
	d, err := g.blobs.Directory(lineage.Digest{SHA256: at.sum})
	if err != nil {
		return nil, err
	}
	g.usedBlob[at.sum] = true
	count := len(d.Files) + len(d.Directories)
	if g.entries += count * (1 + len(at.path)/256); g.entries > maxEntries || depth > lineage.MaxDepth || len(at.path) > lineage.MaxPathBytes {
		return nil, fmt.Errorf("the inputs exceed one of the limits: %d entries in all, %d levels, %d bytes in a path", maxEntries, lineage.MaxDepth, lineage.MaxPathBytes)
	}
	n := &node{needs: make([]*node, 0, count), hasFiles: len(d.Files) > 0}
	for _, f := range d.Files {
		n.needs = append(n.needs, g.input(place{at.tree, at.path + f.Path, identity{f.SHA256, f.Target}, f.Executable}, found))
	}
	for _, sub := range d.Directories {
		below, err := g.directory(place{at.tree, at.path + sub.Path + "/", identity{sum: sub.SHA256}, false}, depth+1, found)
		if err != nil {
			return nil, err
		}
		n.needs, n.hasFiles = append(n.needs, below), n.hasFiles || below.hasFiles
	}
	g.places[at] = n
	return n, nil
}

func (g *graph) input(at place, found *[]*content) *node {
	if n := g.places[at]; n != nil {
		return n
	}
	in := &input{place: at}
	if in.node.input = in; at.sum != lineage.EmptySum {
		if in.made = g.contents[at.identity]; in.made != nil {
			*found = append(*found, in.made)
		}
	}
	g.places[at], at.tree.inputs = &in.node, append(at.tree.inputs, in)
	return &in.node
}

// digest returns what a policy and a report call an input's digest. That of a link is of its target's text.
func (id identity) digest() lineage.Sum {
	if id.target != "" {
		return sha256.Sum256([]byte(id.target))
	}
	return id.sum
}

// generated says that a path is among the outputs of Bazel.
func generated(path string) bool { return strings.HasPrefix(path, "bazel-out/") }

// Narrow returns the proof of one file among those that p has steps for. It leaves out the steps, builds and blobs
// that the file does not reach, and a provenance of another file.
func Narrow(p *lineage.Proof, file lineage.Sum) *lineage.Proof {
	out := *p
	if out.File, out.Builds = file, nil; p.File != file {
		out.Provenance = nil
	}
	steps := newGraph(p, file).steps
	for _, b := range p.Builds {
		own := steps[:len(b.Actions)]
		steps, b.Actions = steps[len(own):], nil
		for _, s := range own {
			if s.needed || s.broken != nil { // the check says what is wrong with it
				b.Actions = append(b.Actions, *s.action)
			}
		}
		if len(b.Actions) > 0 {
			out.Builds = append(out.Builds, b)
		}
	}
	out.Trim()
	return &out
}
