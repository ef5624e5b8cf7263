package comparefolder

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
)

// Evidence is what a reader knows about a release.
type Evidence struct {
	Proof  *lineage.Proof // the proof that came with the folder; its evidence must be genuine
	Report *check.Report  // of check.OfRelease
	Layout *Layout
	// Checked, unless nil, reports whether the file at a path is a proof that the reader has verified already.
	Checked func(path string) bool
	// LinksHidden is true if the folder shows a link as a copy of its target or not at all, as a browser does.
	LinksHidden bool
	// InputsMisplaced is true if the reader chose files of the directory of inputs without their directories. Changed
	// files cannot then be told from misplaced ones, so inputs that differ count as missing.
	InputsMisplaced bool
}

// Fault is an entry that does not match the release.
type Fault struct {
	Path string
	Why  string // continues a sentence that begins with the path
}

// Findings is the result of a comparison. It identifies entries by their paths in the folder.
type Findings struct {
	// The folder is the whole release only if these three lists are empty.
	Changed, Foreign []Fault
	Missing          []string

	Made       []string // the files that have the content which a job made
	Unsigned   []string // equal to a digest in the proof that nobody has signed
	Unchecked  []string // no digest covers them
	Further    []string // proofs of other farms, whose evidence was not checked
	Signed     bool     // the farm's statement confirms which files the release has
	KeyRevoked bool     // the farm has since revoked the key that signed this statement
	// InputsUnlisted is true if the folder has inputs, but its proof is too old to list them.
	InputsUnlisted bool
}

// Paths returns the paths of the faults, each once.
func Paths(faults []Fault) (paths []string) {
	seen := map[string]bool{}
	for _, f := range faults {
		if !seen[f.Path] {
			seen[f.Path] = true
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// Mismatch is an error that says how an entry differs from the release. Its text continues a sentence that begins with
// the entry's path. Any other error of this package means that the folder cannot be read.
type Mismatch string

func (m Mismatch) Error() string { return string(m) }

func mismatch(format string, args ...any) error { return Mismatch(fmt.Sprintf(format, args...)) }

// errNoFile says that an entry is a link, a directory or a pipe, where the release has a regular file.
const errNoFile = Mismatch("is not a regular file, but the release has a regular file there")

type comparison struct {
	Evidence
	Findings
	files Files
	// wanted maps each path that the folder must have to the function that checks it. visit deletes each path that it finds.
	wanted map[string]func(Entry) error
	dirs   map[string]bool   // the directories that the folder may have
	links  map[string]string // the targets of the links that the folder hides
}

// Compare finds each entry of a folder that is changed, missing, or not part of the release. An error means that the
// folder cannot be read.
func Compare(files Files, e Evidence) (*Findings, error) {
	c := &comparison{Evidence: e, files: files, dirs: map[string]bool{".": true}, links: map[string]string{}}
	c.wanted = map[string]func(Entry) error{SumsName: c.checkSums}
	if e.Layout.inferred != nil {
		c.Changed = slices.Clone(e.Layout.inferred.faults)
	}
	c.wantOutputs()
	c.wantAttached()
	if err := c.visitDir("."); err != nil {
		return nil, err
	}
	c.Missing = append(c.Missing, slices.Sorted(maps.Keys(c.wanted))...)
	changed := Paths(c.Changed)
	c.Made = slices.DeleteFunc(c.Made, func(p string) bool { return slices.Contains(changed, p) })
	return &c.Findings, nil
}

func (c *comparison) wantOutputs() {
	for _, o := range c.Layout.Outputs {
		for dir := path.Dir(o.Path); !c.dirs[dir]; dir = path.Dir(dir) {
			c.dirs[dir] = true
		}
		switch {
		case o.Kind == Dir: // a directory may be missing, because many archives drop empty ones
			c.dirs[o.Path] = true
		case o.Kind == Link && c.LinksHidden:
			c.links[o.Path] = o.Target
		default:
			c.wanted[o.Path] = func(e Entry) error { return c.checkOutput(o, e) }
		}
	}
}

func (c *comparison) visitDir(dir string) error {
	entries, err := c.files.List(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		err := c.visit(e)
		if why, differs := errors.AsType[Mismatch](err); differs {
			c.Changed = append(c.Changed, Fault{e.Path, string(why)})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// visit checks one entry of the folder.
func (c *comparison) visit(e Entry) error {
	throughLink := resolveLinks(e.Path, c.links) != e.Path
	switch checkWanted := c.wanted[e.Path]; {
	case e.Kind == Dir && (c.dirs[e.Path] || throughLink):
		return c.visitDir(e.Path)
	case checkWanted != nil:
		delete(c.wanted, e.Path)
		return checkWanted(e)
	case e.Path == InputsName && c.Proof.Release.Recipe < 2 && !c.Layout.Flat:
		return c.checkUnlistedInputs(e)
	case slices.Contains(IgnoreNames, e.Path):
		return hasContent(c.files, e, sha256.Sum256([]byte(IgnoreAll)), "is not the file that gavel release writes")
	case e.Path == ProofName || IsFurtherProof(e.Path):
		return c.checkProof(e)
	case throughLink:
		return c.checkCopyOfTarget(e)
	}
	c.addForeign(e)
	return nil
}

// addForeign records an entry that is not in the release. If the entry has a released file's content, the fault names
// that file, because browsers rename downloads.
func (c *comparison) addForeign(e Entry) {
	advice := ": move it out of the folder"
	if sum, err := sumOf(c.files, e); err == nil && sum != lineage.EmptySum && c.Layout.fileWith(sum) != "" {
		advice = fmt.Sprintf(", but has the content of the released file %.400q: rename it or remove it", c.Layout.fileWith(sum))
	}
	c.Foreign = append(c.Foreign, Fault{e.Path, "is not part of the release" + advice})
}

func sumOf(files Files, e Entry) (lineage.Sum, error) {
	if e.Kind != File {
		return lineage.Sum{}, errNoFile
	}
	return files.Sum(e.Path)
}

func (c *comparison) read(e Entry, limit int64) ([]byte, error) {
	if e.Kind != File {
		return nil, errNoFile
	}
	return c.files.Read(e.Path, limit)
}

// hasContent checks a file's digest. If the digest differs, it returns `otherwise`.
func hasContent(files Files, e Entry, want lineage.Sum, otherwise Mismatch) error {
	got, err := sumOf(files, e)
	if err == nil && got != want {
		return otherwise
	}
	return err
}

func (c *comparison) checkOutput(want Output, e Entry) error {
	if want.Kind == Link {
		if e.Kind != Link || e.Target != want.Target {
			return mismatch("is not a link to %q, but the release has that link there", want.Target)
		}
		return nil
	}
	got, err := sumOf(c.files, e)
	switch {
	case err != nil:
		return err
	case got == want.Sum && want.Job == "": // Infer has reported that line of SHA256SUMS
		return nil
	case got == want.Sum:
		c.Made = append(c.Made, e.Path)
		return nil
	case c.Layout.fileWith(got) != "":
		return mismatch("has the content of the released file %.400q", c.Layout.fileWith(got))
	case want.Job == "":
		return mismatch("does not have the content that %s lists", SumsName)
	}
	return mismatch("is not the file that job %s made", check.Shown(want.Job))
}

// checkCopyOfTarget checks a file that the folder shows in place of a link, or below a link to a directory.
func (c *comparison) checkCopyOfTarget(e Entry) error {
	target := resolveLinks(e.Path, c.links)
	at := slices.IndexFunc(c.Layout.Outputs, func(o Output) bool { return o.Kind == File && o.Path == target })
	if at < 0 {
		c.addForeign(e)
		return nil
	}
	return hasContent(c.files, e, c.Layout.Outputs[at].Sum, Mismatch("does not have the content of "+check.Shown(target)))
}

// checkSums compares SHA256SUMS with the list that follows from the layout, and names the first line that differs.
func (c *comparison) checkSums(e Entry) error {
	want := string(Sums(c.Layout.Outputs))
	raw, err := c.read(e, int64(2*len(want)+1<<16))
	got := string(raw)
	switch {
	case err != nil || got == want:
		return err
	case c.Layout.inferred != nil && !c.Layout.inferred.listed: // Infer has reported that the list is damaged
		return nil
	case strings.ReplaceAll(got, "\r\n", "\n") == want:
		return errCRLF
	}
	is := strings.SplitAfter(got, "\n")
	should := strings.SplitAfter(want, "\n")
	line := 0
	for is[line] == should[line] { // stays in range, because the contents differ in some line
		line++
	}
	return mismatch("does not match the proof: its line %d is %.200q, and should be %.200q", line+1, is[line], should[line])
}

// checkProof checks a proof file in the folder. A proof that the reader has verified passes. Any other release proof of the
// same commit passes too, but is recorded as not checked.
func (c *comparison) checkProof(e Entry) error {
	if e.Kind == File && c.Checked != nil && c.Checked(e.Path) {
		return nil
	}
	raw, err := c.read(e, lineage.MaxProofBytes)
	if err != nil {
		return err
	}
	switch other, err := lineage.Decode(raw); {
	case err != nil:
		return mismatch("is not a proof of this release: %v", err)
	case other.Release == nil || other.Commit != c.Proof.Commit:
		return Mismatch("is not a proof of this release: it is for another commit")
	}
	c.Further = append(c.Further, e.Path)
	return nil
}
