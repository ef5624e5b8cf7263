package gate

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

// maxLinks limits the symbolic links between a named file and its place below bazel-out/.
const maxLinks = 40

// Shipment is the files that Bazel built and that will be used, together with the tests of a graph.
type Shipment struct {
	graph    *Graph
	disk     *disk
	files    []shipped
	accepted []string

	runfileSources map[string]bool // real paths; nil until they are needed
}

// shipped is a named file or directory, with the content that it has on disk.
type shipped struct {
	*artifact
	content
}

// NewShipment finds the named files in the graph, and reads them. A name may also be a directory, such as a program's runfiles.
// workspace is Bazel's workspace or a directory below it. accepted are the labels of the targets whose own outputs need no confirmation.
func NewShipment(g *Graph, workspace string, names, accepted []string) (*Shipment, error) {
	s := &Shipment{graph: g, disk: openDisk(workspace)}
	for _, label := range accepted {
		if !strings.Contains(label, "//") || strings.HasSuffix(label, "...") || strings.HasSuffix(label, ":all") || strings.HasSuffix(label, "*") {
			return nil, fmt.Errorf("%q cannot be accepted: name one target by its whole label, such as //app:stamp", label)
		}
		s.accepted = append(s.accepted, plainLabel(label))
	}
	slices.Sort(s.accepted)
	s.accepted = slices.Compact(s.accepted)
	for _, name := range names {
		before := len(s.files)
		if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s does not exist: build it first, and let Bazel download it (--remote_download_toplevel)", name)
		}
		if err := s.name(name); err != nil {
			return nil, err
		}
		if len(s.files) == before {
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

// Files counts the named files and directories that an action of the graph makes.
func (s *Shipment) Files() int { return len(s.files) }

// Tests counts the graph's test actions. Each shard of a test is one.
func (s *Shipment) Tests() int { return len(s.graph.tests) }

// Accepted returns the sorted labels of the accepted targets.
func (s *Shipment) Accepted() []string { return s.accepted }

// name adds a file, or all files below a directory. It follows links until it reaches an artifact.
func (s *Shipment) name(name string) error {
	at := name
	for links := 0; links < maxLinks; links++ {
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
			return s.nameOther(name, at, links > 0)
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
		a := s.graph.holding(name)
		if a == nil || a.maker == nil || a.maker.gathers() {
			continue
		}
		if a.maker.test() {
			return true, fmt.Errorf("%s is a report of the test %s, and no other machine confirms a report", name, a.maker.target)
		}
		s.disk.useExecRoot(filepath.FromSlash(slashed[:from]))
		c, err := readContent(real, name)
		if target, linkErr := os.Readlink(real); linkErr == nil && errors.Is(err, fs.ErrNotExist) { // an output may be a link to nothing
			c = contentOf(name, lineage.File{Path: name, Target: target})
		} else if err != nil {
			return true, fmt.Errorf("reading %s: %w", name, err)
		}
		s.files = append(s.files, shipped{a, c})
		return true, nil
	}
}

// nameOther handles a path that is no artifact and no link. A directory stands for its files. In a program's runfiles, Bazel links to
// sources and adds empty files.
func (s *Shipment) nameOther(name, real string, linked bool) error {
	info, err := os.Stat(real)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	generated := strings.Contains(filepath.ToSlash(real), "/bazel-out/")
	runfile := strings.Contains(filepath.ToSlash(name), ".runfiles/")
	switch {
	case runfile && linked && !generated && !s.isRunfileSource(real):
		return fmt.Errorf("%s leads to %s, which is no source of the graph: build again", name, real)
	case runfile && (linked && !generated || !info.IsDir() && info.Size() == 0 || lineage.WrittenByBazel(filepath.ToSlash(real))):
		return nil
	case !generated:
		return fmt.Errorf("%s is not below Bazel's output directory: name the file in bazel-bin, and not a copy", name)
	case !info.IsDir():
		return fmt.Errorf("no action of the graph makes %s: query its target with deps(), and give bazel aquery the flags of the build", name)
	}
	if root, _, _ := strings.Cut(filepath.ToSlash(real), "/bazel-out/"); s.disk.execRoot == "" && root != "" {
		s.disk.useExecRoot(filepath.FromSlash(root))
	}
	entries, err := os.ReadDir(real)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	for _, e := range entries {
		if err := s.name(filepath.Join(name, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// isRunfileSource reports whether a real path is that of a source which some program of the graph has among its runfiles.
func (s *Shipment) isRunfileSource(real string) bool {
	if s.runfileSources == nil {
		s.runfileSources = map[string]bool{}
		for _, a := range allInputs(slices.Concat(slices.Collect(maps.Values(s.graph.runfiles))...)...) {
			if a.maker != nil {
				continue
			}
			for _, local := range s.disk.places(a.path) {
				if resolved, err := filepath.EvalSymlinks(local); err == nil {
					s.runfileSources[resolved] = true
				}
			}
		}
	}
	return s.runfileSources[real]
}

// Written returns the paths of the named files whose text Bazel wrote itself. No machine can confirm them.
func (s *Shipment) Written() (paths []string) {
	for _, f := range s.files {
		if f.maker.is(writesText) {
			paths = append(paths, f.content.path)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(paths)))
}

// actionOf is Graph.actionOf. s may be nil.
func (s *Shipment) actionOf(outputs []string) *action {
	if s == nil {
		return nil
	}
	return s.graph.actionOf(outputs)
}

// excuses reports whether a flaw in a target's own outputs is accepted. A refuted result never is. s may be nil.
func (s *Shipment) excuses(target string, flaw Kind) bool {
	return s != nil && flaw != Refuted && flaw != Flaky && flaw != Once && slices.Contains(s.accepted, target)
}
