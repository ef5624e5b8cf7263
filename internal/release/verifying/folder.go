package verifying

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client/farmdir"
	"gavel/cas/tree"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// folder compares a directory with the verified release.
type folder struct {
	dir         string
	report      *check.Report
	proofs      []string // the paths of the proofs that were checked
	layout      []Placed
	olderRecipe bool // the proof uses recipe 1, which lists no attached files
	// wanted maps each path that the folder must have to the function that checks it. visit deletes each path that it finds.
	wanted map[string]func(name string, d fs.DirEntry) error
	dirs   map[string]bool // the directories that the folder may have
	tally  check.Folder
	others []string // the failures for missing and foreign files, which follow those for changed ones
}

// checkFolder adds a failure for each entry of the folder that is changed, missing, or not part of the release. `of` is the
// proof that came with the folder. An error means that the folder cannot be read.
func (c *Checked) checkFolder(ctx context.Context, proofs []string, of *lineage.Proof) (err error) {
	f := &folder{report: c.Report, proofs: proofs, olderRecipe: of.Release.Recipe < 2, dirs: map[string]bool{".": true}}
	if f.layout, err = layoutOf(c.Commit, of); err != nil {
		return err
	}
	if f.dir, err = filepath.EvalSymlinks(c.Folder); err != nil {
		return err
	}
	f.wanted = map[string]func(string, fs.DirEntry) error{SumsName: f.checkSums}
	for _, p := range f.layout {
		for dir := path.Dir(p.Path); !f.dirs[dir]; dir = path.Dir(dir) {
			f.dirs[dir] = true
		}
		if p.Type == tree.Dir { // a directory may be missing, because many archives drop empty ones
			f.dirs[p.Path] = true
		} else {
			f.wanted[p.Path] = func(name string, d fs.DirEntry) error { return f.checkOutput(p, name, d) }
		}
	}
	for _, a := range of.Release.Attached {
		if !slices.Contains(attachable, a.Name) || f.wanted[a.Name] != nil {
			f.fail(a.Name, errors.New("is listed in the proof, but gavel release attaches no such file"))
			continue
		}
		f.wanted[a.Name] = func(name string, d fs.DirEntry) error { return c.checkAttached(of, a, name, d) }
	}
	err = filepath.WalkDir(f.dir, func(name string, d fs.DirEntry, err error) error {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		return f.visit(c, name, d)
	})
	for _, p := range slices.Sorted(maps.Keys(f.wanted)) {
		f.tally.Missing = append(f.tally.Missing, p)
		f.others = append(f.others, failure(p, errors.New("is missing. To check only a single file, run gavel verify FILE --release TAG")))
	}
	f.report.Failures = append(f.report.Failures, f.others...)
	if !f.report.Verified() {
		f.report.Release.Folder = &f.tally
	}
	return err
}

func failure(p string, wrong error) string { return fmt.Sprintf("%.400q %v", p, wrong) }

// fail records a failure for an entry of the folder that is changed, or is not part of the release.
func (f *folder) fail(p string, wrong error) {
	if errors.Is(wrong, errForeign) {
		f.tally.Foreign, f.others = append(f.tally.Foreign, p), append(f.others, failure(p, wrong))
		return
	}
	f.tally.Changed, f.report.Failures = append(f.tally.Changed, p), append(f.report.Failures, failure(p, wrong))
}

func (f *folder) note(format string, args ...any) {
	f.report.Release.Notes = append(f.report.Release.Notes, fmt.Sprintf(format, args...))
}

// visit checks one entry of the folder. It returns an error if the entry cannot be read.
func (f *folder) visit(c *Checked, name string, d fs.DirEntry) error {
	p, err := filepath.Rel(f.dir, name)
	if p = filepath.ToSlash(p); err != nil || d.IsDir() && f.dirs[p] {
		return err
	}
	switch judge := f.wanted[p]; {
	case judge != nil:
		delete(f.wanted, p)
		err = judge(name, d)
	case p == InputsName && f.olderRecipe && !c.Commit.Flat:
		err = checkInputs(name, d, nil)
	case slices.Contains(IgnoreNames, p):
		err = hasContent(name, d, sha256.Sum256([]byte(IgnoreAll)), "is not part of the release")
	case p == ProofName || furtherProof.MatchString(p):
		err = f.checkProof(c, name, d)
	default:
		err = f.stray(name, d)
	}
	if errors.As(err, new(*fs.PathError)) {
		return err
	} else if err != nil {
		f.fail(p, err)
	}
	if err == nil && (p == InputsName || p == InputsArchive) {
		f.note("no farm has signed %s. Gavel checks the digest of each file in it before a check or a rebuild uses the file", p)
	}
	if d.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// stray returns the error for an entry that is not in the release. If the entry has a released file's content, the error
// names that file, because browsers rename downloads.
func (f *folder) stray(name string, d fs.DirEntry) error {
	if sum, err := digestOf(name, d); err == nil && sum != lineage.EmptySum {
		if at := slices.IndexFunc(f.layout, func(p Placed) bool { return p.Type == tree.File && p.Digest.Sum() == sum }); at >= 0 {
			return fmt.Errorf("%w, but has the content of the released file %q: rename it or remove it", errForeign, f.layout[at].Path)
		}
	}
	return fmt.Errorf("%w: move it out of the folder", errForeign)
}

var errForeign = errors.New("is not part of the release")

// errNoFile says that an entry is a link, a directory or a pipe, where the release has a regular file.
var errNoFile = errors.New("is not a regular file, but the release has a regular file there")

func digestOf(name string, d fs.DirEntry) (lineage.Sum, error) {
	if !d.Type().IsRegular() {
		return lineage.Sum{}, errNoFile
	}
	in, err := os.Open(name)
	if err != nil {
		return lineage.Sum{}, err
	}
	defer in.Close()
	return attest.DigestOf(in)
}

// hasContent checks a file's digest. If the digest differs, the error has the text `otherwise`.
func hasContent(name string, d fs.DirEntry, want lineage.Sum, otherwise string) error {
	got, err := digestOf(name, d)
	if err == nil && got != want {
		return errors.New(otherwise)
	}
	return err
}

func (f *folder) checkOutput(want Placed, name string, d fs.DirEntry) error {
	if want.Type == tree.Symlink {
		if target, err := os.Readlink(name); err != nil || filepath.ToSlash(target) != want.Target {
			return fmt.Errorf("is not a link to %q, but the release has that link there", want.Target)
		}
		return nil
	}
	got, err := digestOf(name, d)
	if err != nil || got == want.Digest.Sum() {
		return err
	}
	if at := slices.IndexFunc(f.layout, func(p Placed) bool { return p.Type == tree.File && p.Digest.Sum() == got }); at >= 0 {
		return fmt.Errorf("has the content of the released file %q", f.layout[at].Path)
	}
	return fmt.Errorf("is not the file that job %s made", want.Job.Name)
}

// checkSums compares SHA256SUMS with the list computed from the proof, and names the first line that differs.
func (f *folder) checkSums(name string, d fs.DirEntry) error {
	if !d.Type().IsRegular() {
		return errNoFile
	}
	want := Sums(f.layout)
	got, err := farmdir.ReadFile(name, int64(2*len(want)+1<<16))
	switch {
	case err != nil:
		return fmt.Errorf("cannot be compared: %w", err)
	case bytes.Equal(got, want):
		return nil
	case bytes.Equal(bytes.ReplaceAll(got, []byte("\r\n"), []byte("\n")), want):
		return errors.New("has CRLF line ends: download it again as a binary file")
	}
	is, should := strings.SplitAfter(string(got), "\n"), strings.SplitAfter(string(want), "\n")
	line := 0
	for is[line] == should[line] { // stays in range, because the contents differ in some line
		line++
	}
	return fmt.Errorf("does not match the proof: its line %d is %.200q, and should be %.200q", line+1, is[line], should[line])
}

// checkProof checks a proof file in the folder. A file that is among f.proofs has been verified already, and passes. Any
// other release proof of the same commit passes too, but with a note that it was not checked.
func (f *folder) checkProof(c *Checked, name string, d fs.DirEntry) error {
	info, err := d.Info()
	if err != nil {
		return err
	} else if !info.Mode().IsRegular() {
		return errNoFile
	}
	if slices.ContainsFunc(f.proofs, func(p string) bool { given, err := os.Stat(p); return err == nil && os.SameFile(info, given) }) {
		return nil
	}
	p, err := readProof(name)
	if err == nil && (p.Release == nil || p.Commit != c.Commit.ID) {
		err = errors.New("it is for another commit")
	}
	if err != nil {
		return fmt.Errorf("is not a proof of this release: %w", err)
	}
	f.note("%s was not checked. To check it, pass it with --proof, and list its farm in your policy's release_farms", d.Name())
	return nil
}
