package verifying

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
)

// checkFolder adds a failure for each entry of the folder that is changed, missing, or not part of the release. `proofs`
// are the paths of the proofs that were checked, and `of` is the proof that came with the folder. An error means that the
// folder cannot be read.
func (c *Checked) checkFolder(ctx context.Context, proofs []string, of *lineage.Proof) error {
	layout, err := folderLayout(c.Commit, of)
	if err != nil {
		return err
	}
	checked := func(p string) bool {
		return slices.ContainsFunc(proofs, func(given string) bool { return sameFile(given, filepath.Join(c.Folder, p)) })
	}
	found, err := comparefolder.Compare(disk{ctx, c.Folder}, comparefolder.Evidence{Proof: of, Report: c.Report, Layout: layout, Checked: checked})
	if err != nil {
		return err
	}
	r := c.Report
	for _, f := range slices.Concat(found.Changed, found.Foreign) {
		r.Fail("%.400q %s", f.Path, f.Why)
	}
	for _, p := range found.Missing {
		r.Fail("%.400q is missing. To check only a single file, run gavel verify FILE --release TAG", p)
	}
	r.Release.Notes = append(r.Release.Notes, notesOn(found)...)
	if !r.Genuine() {
		r.Release.Folder = &check.Folder{Changed: comparefolder.Paths(found.Changed), Missing: found.Missing, Foreign: comparefolder.Paths(found.Foreign)}
	}
	return nil
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// notesOn returns a sentence for each fact that the comparison of a folder could not establish.
func notesOn(found *comparefolder.Findings) (notes []string) {
	for _, p := range found.Further {
		notes = append(notes, p+" was not checked. To check it, pass it with --proof, and list its farm in your policy's release_farms")
	}
	unsigned := found.Unsigned
	if found.InputsUnlisted {
		unsigned = []string{InputsName}
	}
	for _, p := range unsigned {
		notes = append(notes, "no farm has signed "+p+". Gavel checks the digest of each file in it before a check or a rebuild uses the file")
	}
	if found.KeyRevoked {
		notes = append(notes, "the farm has since revoked the key in "+KeyName+", so do not trust a cosign check with that key")
	}
	return notes
}
