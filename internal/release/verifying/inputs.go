package verifying

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
)

// inputName matches the paths of the files that gavel release writes into the directory of inputs.
var inputName = regexp.MustCompile(`^((packages|lfs)/[a-z0-9]+-[0-9a-f]+(\.stored)?|image-[0-9a-f]{12}/(index\.json|oci-layout|blobs/sha256/[0-9a-f]{64}))$`)

// SumOfInputs returns one digest over the paths and contents of all files in a directory of inputs. It returns an error
// for an entry that gavel release would not write.
func SumOfInputs(dir string) (lineage.Sum, error) {
	list := sha256.New()
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error { // in lexical order
		if err != nil || d.IsDir() {
			return err
		}
		p, _ := filepath.Rel(dir, name) // cannot fail: name is below dir
		if p = filepath.ToSlash(p); !inputName.MatchString(p) || !d.Type().IsRegular() {
			return fmt.Errorf("has %.400q, which is not part of the release", p)
		}
		sum, err := digestOf(name, d)
		fmt.Fprintf(list, "%x  %s\n", sum, p)
		return err
	})
	return lineage.Sum(list.Sum(nil)), err
}

// checkInputs checks the copies of downloaded inputs in a release's folder, which are one archive or one directory.
// Their digest must equal the argument `listed`, which comes from the proof. That argument is nil for version 1 of the
// release format (recipe), whose proofs have no such digest.
func checkInputs(name string, d fs.DirEntry, listed *lineage.Sum) error {
	sum, err := digestOf(name, d)
	if d.Name() == InputsName {
		sum, err = SumOfInputs(name)
	}
	if err == nil && listed != nil && sum != *listed {
		return errors.New("does not have the content that the proof lists")
	}
	return err
}

// blameInputs finds out whether damaged inputs explain why a check has stopped. The inputs are the copies of packages
// and other downloads in the release's folder. The argument `cause` is the error that stopped the check, such as a
// missing package.
//
// If the inputs are intact, it returns cause. If they are missing or changed and the whole folder is being checked, it
// stores a failed report in c.Report and returns nil. If only one file is being checked, it returns an error that names
// both problems.
func (c *Checked) blameInputs(w Wanted, cause error) error {
	p, err := c.first()
	if err != nil || p.Release == nil {
		return cause
	}
	at := slices.IndexFunc(p.Release.Attached, func(a lineage.Attached) bool { return a.Name == InputsArchive || a.Name == InputsName })
	if at < 0 {
		return cause
	}
	listed := p.Release.Attached[at]
	name := filepath.Join(c.Folder, listed.Name)
	info, err := os.Stat(name)
	if err != nil {
		err = fmt.Errorf("%q is missing", listed.Name)
	} else if err = checkInputs(name, fs.FileInfoToDirEntry(info), &listed.SHA256); err != nil {
		err = fmt.Errorf("%q %w", listed.Name, err)
	}
	switch {
	case err == nil:
		return cause
	case !w.Whole:
		return fmt.Errorf("%v, and %w", err, cause)
	}
	c.Report = check.Failed(w.File, fmt.Errorf("%v, so the check could not continue: %w", err, cause))
	return nil
}
