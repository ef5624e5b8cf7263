package comparefolder

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/proof/lineage"
)

// packagesDir is the place of the packages in a folder.
const packagesDir = InputsName + "/packages"

// inputName matches the paths of the files that gavel release writes into the directory of inputs.
var inputName = lazyregexp.New(`^((packages|lfs)/[a-z0-9]+-[0-9a-f]+(\.stored)?|image-[0-9a-f]{12}/(index\.json|oci-layout|blobs/sha256/[0-9a-f]{64}))$`)

// packageName matches a base name that is hardly that of anything but a package.
var packageName = lazyregexp.New(`^[a-z0-9]+-[0-9a-f]{32,}(\.stored)?$`)

// PlaceOfPackage returns the path in a folder of the package with this base name, or "" if it is no package's name.
func PlaceOfPackage(base string) string {
	if !packageName.MatchString(base) {
		return ""
	}
	return packagesDir + "/" + base
}

// walkInputs calls visit for each file below the directory e, in the order of a sorted walk. It returns a Mismatch for an
// entry that gavel release would not write.
func walkInputs(files Files, e Entry, visit func(path string, sum lineage.Sum)) error {
	if e.Kind != Dir {
		return Mismatch("is not a directory, but the release has a directory there")
	}
	entries, err := files.List(e.Path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Kind == Dir {
			if err := walkInputs(files, e, visit); err != nil {
				return err
			}
			continue
		}
		if p := inInputs(e.Path); e.Kind != File || !inputName.MatchString(p) {
			return mismatch("has %.400q, which is not part of the release", p)
		}
		sum, err := files.Sum(e.Path)
		if err != nil {
			return err
		}
		visit(e.Path, sum)
	}
	return nil
}

func inInputs(p string) string { return strings.TrimPrefix(p, InputsName+"/") }

// SumOfInputs returns the digest of the copies of downloaded inputs, which are the archive or the directory e. For the
// directory, that is one digest over the paths and contents of all files.
func SumOfInputs(files Files, e Entry) (lineage.Sum, error) {
	if e.Path != InputsName {
		return sumOf(files, e)
	}
	list := sha256.New()
	err := walkInputs(files, e, func(p string, sum lineage.Sum) { fmt.Fprintf(list, "%x  %s\n", sum, inInputs(p)) })
	return lineage.Sum(list.Sum(nil)), err
}

// CheckInputs checks the archive or the directory of inputs against the digest that the proof lists.
func CheckInputs(files Files, e Entry, listed lineage.Sum) error {
	sum, err := SumOfInputs(files, e)
	if err == nil && sum != listed {
		return Mismatch("does not have the content that the proof lists")
	}
	return err
}

func (c *comparison) checkListedInputs(a lineage.Attached, e Entry) error {
	err := CheckInputs(c.files, e, a.SHA256)
	if _, differs := errors.AsType[Mismatch](err); differs && c.InputsMisplaced && a.Name == InputsName {
		c.Missing = append(c.Missing, a.Name)
		return nil
	}
	if err == nil {
		c.Unsigned = append(c.Unsigned, a.Name)
	}
	return err
}

// checkUnlistedInputs checks the directory of inputs of a release of recipe 1, whose proof has no digest of that
// directory. It compares the files with the digests in the signed actions instead. A reader with the commit needs no
// such digest, because the commit's lock files decide whether a check or a rebuild uses a file.
func (c *comparison) checkUnlistedInputs(e Entry) error {
	c.InputsUnlisted = true
	used := c.inputsOfSteps()
	return walkInputs(c.files, e, func(p string, sum lineage.Sum) {
		switch {
		case used[sum]:
		case path.Dir(p) == packagesDir && c.Layout.inferred != nil:
			c.Changed = append(c.Changed, Fault{p, "is not a package that a job used"})
		default:
			c.Unchecked = append(c.Unchecked, p)
		}
	})
}

// inputsOfSteps returns the digests of the steps' packages and input files. The input files are included because a
// module's go.mod is not listed as a package.
func (c *comparison) inputsOfSteps() map[lineage.Sum]bool {
	used := map[lineage.Sum]bool{}
	blobs := lineage.NewBlobs(c.Proof.Blobs)
	for _, s := range c.Report.Steps {
		for _, d := range s.Recipe.Packages {
			used[d.Digest.SHA256] = true
		}
		files, _ := blobs.Inputs(s.Recipe.InputRoot) // an unreadable tree vouches for no file
		for _, file := range files {
			used[file.SHA256] = true
		}
	}
	return used
}
