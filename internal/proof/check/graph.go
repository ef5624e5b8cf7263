package check

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/policy"
)

// The graph has four kinds of nodes: steps, directories, inputs (a file at a path) and contents (a file's bytes). A step depends on its
// input root, and a directory on its entries. An input that a step made depends on its content. Any other input is a leaf. A content
// needs only one of the steps that made it. Equal directories at equal paths share one node, so a directory of headers that many steps
// use is checked only once.

type graph struct {
	proof    *lineage.Proof
	blobs    lineage.Blobs
	images   lineage.Blobs // the configurations of a release's images; nil until imageConfig needs them
	steps    []*step
	contents map[identity]*content
	// wholes has the whole outputs of the steps. wholesByName lists them by their names alone.
	wholes       map[wholeKey]*content
	wholesByName map[lineage.Sum][]*content
	shapes       lineage.Shapes
	places       map[place]*node // the nodes of directories and inputs
	listings     map[lineage.Sum]*lineage.Directory
	work         budget
	usedBlob     map[lineage.Sum]bool
	shared       [2]*tree // the trees that steps share: [1] for Bazel, [0] for other Remote Execution clients
	trees        []*tree
	logs         lineage.LogSet // of the steps that the file depends on
}

type step struct {
	node
	lineage.Step
	action *lineage.Action
	result *build.Manifest // nil if the result cannot be read
	recipe *lineage.Recipe // nil unless the file depends on the step
	tree   *tree           // set together with recipe
	called string          // caches the result of step.name
	needed bool
	// broken says why the step's result or blobs cannot be read.
	broken error

	// These fields are set once the step's build is checked. fault, unless empty, says why the step is not accepted as the origin of a file.
	fault      string
	worker     string
	dissenters []string    // workers that got another result
	account    build.Party // the requester of the step's build
	assurance  assurance.Assurance
	evidence   policy.Evidence
}

// identity is the digest of a file or the target of a symbolic link.
type identity struct {
	sum    lineage.Sum
	target string
}

// content is the graph node for a file, a link or a whole output that at least one step has produced.
type content struct {
	node
	producers   []*step
	faults      string          // caches the result of cameFrom
	generatedAt map[string]bool // the paths below bazel-out/ at which the producers have it
	wholePath   string          // for a whole output, its path in the producers
}

type input struct {
	node
	place
	class     class
	made      *content // nil if no step produced the input
	sizeBytes int64
	// otherMode says that the input differs from the commit's file only in its executable bit.
	otherMode bool
	// log says that a step of the proof has declared the input as a log.
	log bool
	// emptyDirectory says that the input is no file. download says that a job of the commit fetches it.
	emptyDirectory, download bool
}

// place identifies a directory or an input by its position in a tree.
type place struct {
	tree *tree
	path string // a directory's path ends in a slash
	identity
	executable bool
	// workspace is set only for an input root with Bazel's sibling repository layout, and is the workspace's directory in that root.
	// The paths of the root's entries are then converted to Bazel's default layout.
	workspace string
	// cover has the steps whose whole output contains the place, or is nil.
	cover *content
}

// tree is a group of steps whose inputs come from the same directory of a commit. A submitted build has a tree of its own. Bazel's
// actions share one tree, and those of other Remote Execution clients share another.
type tree struct {
	bazel    bool
	whole    bool // the requester says that the inputs are a commit's tree
	beside   bool // the input root has two directories side by side: sources and packages
	packages map[lineage.Sum]bool
	inputs   []*input
	standIns []*input // the inputs that are no files
	// takesWholes is as in lineage.Recipe. wholes then has the inputs that are whole outputs, by their paths among the sources.
	takesWholes bool
	wholes      map[string]*content
	dirs        []string        // the paths of all input directories; each ends in a slash
	workDirs    map[string]bool // the steps' working directories, and the directories above them
	top         string          // the directory `top` of the input root is the directory `prefix` of the commit
	prefix      string
	shared      bool
	git         smallGit // the inputs' .git, as recomputed from the clone
}

// newGraph creates a graph with a proof's steps and their results. It reads no inputs.
func newGraph(p *lineage.Proof) *graph {
	g := &graph{proof: p, blobs: lineage.NewBlobs(p.Blobs), contents: map[identity]*content{}, work: budget{blobs: p.Blobs}, usedBlob: map[lineage.Sum]bool{}}
	g.wholes = map[wholeKey]*content{}
	g.wholesByName = map[lineage.Sum][]*content{}
	g.shapes.Read = g.chargedListing
	for i := range p.Builds {
		g.addBuild(&p.Builds[i])
	}
	return g
}

// loadInputs reads the inputs of all steps that the file depends on.
func (g *graph) loadInputs(file lineage.Sum) *graph {
	g.places, g.listings = map[place]*node{}, map[lineage.Sum]*lineage.Directory{}
	defer func() { g.places, g.listings = nil, nil }()
	queue := []*content{g.contents[identity{sum: file}]}
	seen := map[*content]bool{nil: true}
	for i := 0; i < len(queue); i++ {
		if c := queue[i]; !seen[c] {
			seen[c] = true
			for _, s := range c.producers {
				if !s.needed && g.work.err == nil {
					s.needed, s.broken = true, g.load(s, &queue)
				}
			}
		}
	}
	return g
}

func (g *graph) addBuild(b *lineage.Build) {
	var rows []*build.Manifest
	var errWhole error
	whole := new(build.Manifest)
	if slices.ContainsFunc(b.Actions, func(a lineage.Action) bool { return len(a.Refuted) == 0 }) { // with only refuted steps, skip the manifest: it may be unsigned
		errWhole = wire.Decode(b.Manifest, whole)
	}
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
		g.steps = append(g.steps, s)
		if s.broken != nil {
			s.result = nil
			continue
		}
		for _, o := range s.result.Outputs {
			if o.Type != build.OutputDir {
				g.produced(o, s)
			}
		}
		g.producedWholes(s)
	}
}

func (g *graph) produced(o build.Output, by *step) {
	id := identity{o.Digest, o.Target}
	c := g.contents[id]
	if c == nil {
		c = &content{node: node{either: true}}
		g.contents[id] = c
	}
	c.addProducer(by)
	if path, ok := lineage.GeneratedPath(o.Path); ok {
		if c.generatedAt == nil {
			c.generatedAt = map[string]bool{}
		}
		c.generatedAt[path] = true
	}
}

// producedManifest counts the manifest of a step without regular files as its file, because its bundle is about that.
func (g *graph) producedManifest(s *step) {
	isFile := func(o build.Output) bool { return o.Type == build.OutputFile }
	if s.result != nil && !slices.ContainsFunc(s.result.Outputs, isFile) {
		g.produced(build.Output{Digest: sha256.Sum256(s.result.Bytes())}, s)
	}
}

func (c *content) addProducer(s *step) {
	if n := len(c.producers); n == 0 || c.producers[n-1] != s {
		c.producers = append(c.producers, s)
	}
}

// load reads a step's action and inputs. For each input that a step made, load appends the content node to found.
func (g *graph) load(s *step, found *[]*content) (err error) {
	if len(s.action.Refuted) > 0 {
		return nil
	}
	if s.recipe, err = g.blobs.Recipe(s.action.Digest); err != nil {
		return cmp.Or(g.work.chargeFailedParse(), err)
	}
	r := s.recipe
	if r.LacksCommand() {
		r.TakeOutputs(s.result)
	}
	if err := g.use(s.action.Digest, r.Command.SHA256); err != nil {
		return err
	}
	if err := g.work.spend((len(r.Argv) + len(r.Env) + len(r.Outputs) + len(r.Reports) + len(r.Packages)) / 16); err != nil { // 16 of these cost one directory entry
		return err
	}
	if config, ok := r.ImageConfig(); ok {
		g.usedBlob[config] = true
	}
	g.logs.Add(r.Logs()...)
	s.tree = g.treeOf(s)
	for i := 1; !s.tree.bazel && r.WorkDir != "" && i <= min(len(r.WorkDir), lineage.MaxPathBytes); i++ {
		if i == len(r.WorkDir) || r.WorkDir[i] == '/' {
			s.tree.workDirs[r.WorkDir[:i]] = true
		}
	}
	root, err := g.directory(place{tree: s.tree, identity: identity{sum: r.InputRoot.SHA256}, workspace: r.Workspace()}, 0, found)
	if err == nil {
		s.needs = []*node{root}
	}
	return err
}

// use marks blobs as used. Using a blob a second time means parsing it again, so its size is then charged to the budget g.work.
func (g *graph) use(sums ...lineage.Sum) error {
	again := 0
	for _, sum := range sums {
		if g.usedBlob[sum] {
			again += len(g.blobs[sum])
		}
		g.usedBlob[sum] = true
	}
	return g.work.spend(again / entryBytes)
}

func (g *graph) treeOf(s *step) *tree {
	r := s.recipe
	t := &tree{bazel: slices.ContainsFunc(r.Outputs, generated) || r.Workspace() != "", whole: r.Source != "", beside: r.Beside, packages: map[lineage.Sum]bool{}, workDirs: map[string]bool{}}
	t.takesWholes = r.TakesWholes(s.Row)
	t.wholes = map[string]*content{}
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
		*shared, t.shared = t, true
	}
	g.trees = append(g.trees, t)
	return t
}

func (g *graph) directory(at place, depth int, found *[]*content) (*node, error) {
	if n := g.places[at]; n != nil {
		return n, nil
	}
	if depth > lineage.MaxDepth || len(at.path) > lineage.MaxPathBytes {
		return nil, fmt.Errorf("the inputs exceed one of the limits: %d directory levels, or %d bytes in a path", lineage.MaxDepth, lineage.MaxPathBytes)
	}
	d, err := g.listing(at.sum)
	if err != nil {
		return nil, err
	}
	cover, err := g.coverDirectory(at, depth, found)
	if err != nil {
		return nil, err
	}
	count, pathBytes := len(d.Files)+len(d.Directories), 0
	for _, entries := range [][]lineage.File{d.Files, d.Directories} {
		for i := range entries {
			pathBytes += len(at.path) + len(entries[i].Path) + len(entries[i].Target)
		}
	}
	if err := g.work.spend(max(count, pathBytes/entryBytes)); err != nil {
		return nil, err
	}
	n := &node{needs: make([]*node, 0, count), hasFiles: len(d.Files) > 0}
	for _, f := range d.Files {
		n.needs = append(n.needs, g.input(place{at.tree, at.entry(f.Path), identity{f.SHA256, f.Target}, f.Executable, "", cover}, f.SizeBytes, found))
	}
	for _, sub := range d.Directories {
		below, err := g.directory(place{tree: at.tree, path: at.entry(sub.Path + "/"), identity: identity{sum: sub.SHA256}, cover: cover}, depth+1, found)
		if err != nil {
			return nil, err
		}
		n.needs, n.hasFiles = append(n.needs, below), n.hasFiles || below.hasFiles
	}
	if count == 0 && cover != nil {
		in := &input{place: place{tree: at.tree, path: at.path}, made: cover, emptyDirectory: true}
		in.node.input = in
		n.needs = []*node{&in.node}
		at.tree.standIns = append(at.tree.standIns, in)
	}
	g.places[at], at.tree.dirs = n, append(at.tree.dirs, at.path)
	return n, nil
}

// chargedListing reads a directory whose entries will be hashed.
func (g *graph) chargedListing(sum lineage.Sum) (*lineage.Directory, error) {
	d, err := g.listing(sum)
	if err != nil {
		return nil, err
	}
	return d, g.work.spend((len(d.Files) + len(d.Directories)) / 4) // hashing an entry costs less than adding its node
}

// listing reads a directory once.
func (g *graph) listing(sum lineage.Sum) (*lineage.Directory, error) {
	if d := g.listings[sum]; d != nil {
		return d, nil
	}
	d, err := g.blobs.Directory(lineage.Digest{SHA256: sum})
	if err != nil {
		return nil, cmp.Or(g.work.chargeFailedParse(), err)
	}
	g.listings[sum], g.usedBlob[sum] = d, true
	return d, nil
}

func (at *place) entry(name string) string { return lineage.Usual(at.workspace, at.path+name) }

func (g *graph) input(at place, sizeBytes int64, found *[]*content) *node {
	if n := g.places[at]; n != nil {
		return n
	}
	in := &input{place: at, sizeBytes: sizeBytes}
	in.node.input = in
	if at.sum != lineage.EmptySum {
		if in.made = g.contents[at.identity]; in.made != nil {
			*found = append(*found, in.made)
		}
	}
	in.made = cmp.Or(g.coverFile(at, found), in.made)
	g.places[at], at.tree.inputs = &in.node, append(at.tree.inputs, in)
	return &in.node
}

// digest returns an input's digest for policies and reports. For a symbolic link, it is the digest of the target path.
func (id identity) digest() lineage.Sum {
	if id.target != "" {
		return sha256.Sum256([]byte(id.target))
	}
	return id.sum
}

func generated(path string) bool { return lineage.Generated(path) }

// Narrow cuts a proof down to the steps, builds and blobs that one file depends on. It also drops the provenance of any
// other file. Narrow checks no signature, so p must come from a farm that the caller has chosen.
func Narrow(p *lineage.Proof, file lineage.Sum) *lineage.Proof {
	out := *p
	out.File, out.Builds = file, nil
	if p.File != file {
		out.Provenance = nil
	}
	g := newGraph(p).loadInputs(file)
	if g.work.err != nil { // keep all builds, so that checking the proof reports the error
		out.Builds = p.Builds
		return &out
	}
	steps := g.steps
	for _, b := range p.Builds {
		own := steps[:len(b.Actions)]
		steps, b.Actions = steps[len(own):], nil
		for _, s := range own {
			if s.needed || s.broken != nil { // keep a broken step, so that checking the proof reports it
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
