package resultcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// maxLinks limits how many symbolic links are followed from a file that the user names to its real path below
// bazel-out/.
const maxLinks = 40

// Shipment is the set of Bazel's outputs that the user will ship, and the tests that must have passed.
type Shipment struct {
	graph    *Graph
	disk     *disk
	run      *Run // nil if a user has named the files
	accepted []string

	files  []shipped
	absent []*artifact // shipped too, but Bazel has not downloaded them
	tests  []*action
	// ifAnswered are outputs that belong to the run only if the farm has answered with them.
	ifAnswered []*artifact
	// systemLinks are the links to this machine's own files that the graph states, each with its target.
	systemLinks []string
	// undownloaded counts the files whose content is only known from Bazel's events.
	undownloaded int
	// flaws are findings that were made without evidence from the farm. omitted has the reasons why some files cannot be
	// judged. wrongOwnFiles are added to Repair.Ask.
	flaws         []Finding
	omitted       []error
	wrongOwnFiles []string

	matched        bool            // a name has led to an artifact
	added          map[string]bool // paths of the graph
	followed       map[string]bool // real paths behind links
	tested         map[string]bool // the targets that are tests of the run
	sourceTargets  map[string]bool // see resolvesToRunfileSource
	textSums       sumsByArtifact
	groups         map[*artifact][]string // see groupsByArtifact; nil until they are needed
	runfileSources map[string]bool        // real paths; nil until they are needed
}

// shipped is a file or directory of the shipment, with the content that it has on disk.
type shipped struct {
	*artifact
	content
}

// newShipment returns an empty shipment. dir is the user's working directory, to which accepted labels may be relative.
func newShipment(g *Graph, d *disk, dir string, accepted []string) (*Shipment, error) {
	s := &Shipment{graph: g, disk: d, tests: g.tests, added: map[string]bool{}, followed: map[string]bool{}, tested: map[string]bool{}, textSums: sumsByArtifact{}}
	s.sourceTargets = map[string]bool{}
	for _, label := range accepted {
		if err := CheckAccepted(label); err != nil {
			return nil, err
		}
		s.accepted = append(s.accepted, g.resolve(label, packageOf(d.workspace, dir)))
	}
	s.accepted = sortedSet(s.accepted)
	return s, nil
}

// NewShipment finds the named files and directories in Bazel's graph, and reads them. It also includes a program's
// runfiles and a link's target. workspace is Bazel's workspace or a directory below it. accepted are the labels of the
// targets whose own outputs need no confirmation.
func NewShipment(g *Graph, workspace string, names, accepted []string) (*Shipment, error) {
	s, err := newShipment(g, openDisk(workspace), workspace, accepted)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		s.matched = false
		if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s does not exist: build it first, and let Bazel download it (--remote_download_toplevel)", name)
		}
		if err := s.addPath(name); err != nil {
			return nil, err
		}
		if !s.matched {
			return nil, fmt.Errorf("%s has no file that Bazel built: name the files below bazel-bin", name)
		}
	}
	if len(s.files)+len(g.tests) == 0 {
		return nil, errors.New("nothing would be checked, because the graph has no test: name the files that you ship, such as bazel-bin/app")
	}
	if s.disk.execRoot == "" {
		return nil, errors.New("the link bazel-out is not in this directory or above it, so the tests cannot be compared with today's files: run the gate in the workspace, or name a file that Bazel built")
	}
	return s, nil
}

// Files counts the shipped files and directories that an action of the graph makes.
func (s *Shipment) Files() int { return len(s.files) + len(s.absent) }

// Unread counts the shipped files that Bazel has not downloaded, so that only their digests are judged.
func (s *Shipment) Unread() int { return s.undownloaded + len(s.absent) }

// Tests counts the test actions. Each shard of a test is one.
func (s *Shipment) Tests() int { return len(s.tests) }

func (s *Shipment) omit(format string, args ...any) {
	s.omitted = append(s.omitted, fmt.Errorf(format, args...))
}

// SystemLinks returns the shipped links that lead out of the workspace as Bazel's graph says, each as "PATH -> TARGET".
// Nothing confirms the files behind them.
func (s *Shipment) SystemLinks() []string { return sortedSet(s.systemLinks) }

// Accepted returns the sorted labels of the accepted targets.
func (s *Shipment) Accepted() []string { return s.accepted }

// addPath adds a file, or all files below a directory, to the shipment. It follows links until it reaches an artifact.
func (s *Shipment) addPath(name string) error {
	at := name
	for links := range maxLinks {
		dir, err := filepath.EvalSymlinks(filepath.Dir(filepath.Clean(at)))
		if err == nil {
			dir, err = filepath.Abs(dir)
		}
		if err != nil {
			return fmt.Errorf("reading %s: %w", name, err)
		}
		at = filepath.Join(dir, filepath.Base(at))
		if found, err := s.addArtifact(at); found || err != nil {
			return err
		}
		target, err := os.Readlink(at)
		if err != nil {
			return s.addOtherPath(name, at, links > 0)
		}
		if at = target; !filepath.IsAbs(at) {
			at = filepath.Join(dir, target)
		}
	}
	return fmt.Errorf("%s leads through more than %d links", name, maxLinks)
}

// addArtifact adds the file at a real path, if an action of the graph makes it.
func (s *Shipment) addArtifact(real string) (found bool, _ error) {
	slashed := filepath.ToSlash(real)
	for from := 0; ; from++ {
		i := strings.Index(slashed[from:], "/bazel-out/")
		if i < 0 {
			return false, nil
		}
		from += i
		name := slashed[from+1:]
		a := s.graph.artifactAt(name)
		if a == nil || a.maker == nil || a.maker.gathers() {
			continue
		}
		if a.maker.test() {
			return true, fmt.Errorf("%s is a report of the test %s, and no other machine confirms a report", name, a.maker.target)
		}
		s.disk.useExecRoot(filepath.FromSlash(slashed[:from]))
		s.matched = true
		return true, s.add(a, name)
	}
}

// add adds an artifact that is on disk to the shipment. name is the artifact's path, or a path inside the artifact. In
// the second case, add adds only that part of the artifact.
func (s *Shipment) add(a *artifact, name string) error {
	if s.added[name] {
		return nil
	}
	s.added[name] = true
	if a.maker.linksPath() && name == a.path {
		return s.addLink(a)
	}
	local := s.disk.local(name)
	c, err := readContent(local, name)
	if target, linkErr := os.Readlink(local); linkErr == nil && errors.Is(err, fs.ErrNotExist) { // an output may be a link to nothing
		c = contentOf(name, lineage.File{Path: name, Target: target})
	} else if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	s.files = append(s.files, shipped{a, c})
	if err := s.followLinksIn(a, c); err != nil {
		return err
	}
	return s.addRunfiles(a)
}

// addIfOnDisk adds an artifact that Bazel may not have downloaded. For a directory that it has not downloaded, Bazel
// leaves an empty one.
func (s *Shipment) addIfOnDisk(a *artifact) error {
	if s.added[a.path] || a.maker.linksPath() || s.disk.content(a.path) != nil {
		return s.add(a, a.path)
	}
	s.addAbsent(a)
	return nil
}

func (s *Shipment) addAbsent(a *artifact) {
	if !s.added[a.path] {
		s.added[a.path] = true
		s.absent = append(s.absent, a)
	}
}

// addOtherPath adds a path that is neither an artifact nor a link. For a directory it adds the files in it. Among a
// program's runfiles it accepts the links to sources and the files that Bazel writes there.
func (s *Shipment) addOtherPath(name, real string, linked bool) error {
	info, err := os.Stat(real)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	generated := strings.Contains(filepath.ToSlash(real), "/bazel-out/")
	runfile := strings.Contains(filepath.ToSlash(name), ".runfiles/")
	switch {
	case runfile && linked && !generated && !s.isRunfileSource(real):
		return fmt.Errorf("%s leads to %s, which is no source of the graph: build again", name, real)
	case runfile && linked && !generated, runfile && generated && isExempt(real, info):
		return nil
	case !generated:
		return fmt.Errorf("%s is not below Bazel's output directory: name the file in bazel-bin, and not a copy", name)
	case !info.IsDir():
		return fmt.Errorf("no action of the graph makes %s: query its target with deps(), and give bazel aquery the flags of the build", name)
	}
	if root, _, _ := strings.Cut(filepath.ToSlash(real), "/bazel-out/"); s.disk.execRoot == "" && root != "" {
		s.disk.useExecRoot(filepath.FromSlash(root))
	}
	if program := s.programOf(real); program != nil {
		s.matched = true
		return s.add(program, program.path)
	}
	entries, err := os.ReadDir(real)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	for _, e := range entries {
		if err := s.addPath(filepath.Join(name, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// isExempt reports whether a file below bazel-out/ needs no step. No action of the graph makes the file.
func isExempt(real string, info fs.FileInfo) bool {
	var sum lineage.Sum
	if info.Size() == 0 {
		sum = lineage.EmptySum
	}
	name, _ := generatedPart(real)
	return info.Mode().IsRegular() && exemptionOf(name, sum) != nil
}

// programOf returns the program whose runfiles are in a real directory, or nil.
func (s *Shipment) programOf(dir string) *artifact {
	name, _ := generatedPart(dir)
	name, isRunfiles := strings.CutSuffix(name, runfilesSuffix)
	if a := s.graph.artifacts[name]; isRunfiles && a != nil && a.maker != nil && s.graph.runfilesOf(a) != nil {
		return a
	}
	return nil
}

// isRunfileSource reports whether a resolved path is a source file among the runfiles of some program in the graph.
func (s *Shipment) isRunfileSource(real string) bool {
	if s.runfileSources == nil {
		s.runfileSources = map[string]bool{}
		for _, a := range allInputs(slices.Concat(slices.Collect(maps.Values(s.graph.runfiles))...)...) {
			if a.maker != nil {
				continue
			}
			for _, local := range s.disk.candidatePaths(a.path) {
				if resolved, err := filepath.EvalSymlinks(local); err == nil {
					s.runfileSources[resolved] = true
				}
			}
		}
	}
	return s.runfileSources[real]
}

// Written returns the paths of the shipped files and links that Bazel wrote itself, and whose content the graph does
// not record. Nothing can confirm them.
func (s *Shipment) Written() (paths []string) {
	for _, f := range s.files {
		if f.maker.is(writesText) && !s.comparesText(f.artifact) || f.maker.linksPath() && f.maker.text.UnresolvedSymlinkTarget == "" {
			paths = append(paths, f.content.path)
		}
	}
	return sortedSet(paths)
}

// actionOf returns the graph's action that declares one of these outputs, or nil. s may be nil.
func (s *Shipment) actionOf(outputs []string) *action {
	if s == nil {
		return nil
	}
	return s.graph.actionOf(outputs)
}

// excuses reports whether the user has accepted this kind of flaw in a target's own outputs. It is always false for the
// kinds Refuted, Flaky and Once. s may be nil.
func (s *Shipment) excuses(target string, flaw Kind) bool {
	return s != nil && flaw != Refuted && flaw != Flaky && flaw != Once && slices.Contains(s.accepted, target)
}

// judgesBytes reports whether u, a result that Bazel built itself and uploaded to the cache, needs no finding of its
// own. The check of the files on disk then covers it. That is so if gavel ran Bazel, because that run may have replaced
// the uploaded files. It is also so for an action that only copies, which needs no run on the farm. s may be nil.
func (s *Shipment) judgesBytes(u *Upload) bool {
	a := s.actionOf(u.Outputs)
	return s != nil && s.run != nil || a != nil && a.copies()
}
