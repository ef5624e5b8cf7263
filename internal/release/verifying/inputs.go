package verifying

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
)

// blameArchive names the archive of inputs if it has changed, because that explains why a check found no package. A
// folder is then not verified, so the error becomes its report. A single file needs no archive, and keeps the error.
func (c *Checked) blameArchive(w Wanted, cause error) error {
	p, err := c.first()
	if err != nil || p.Release == nil {
		return cause
	}
	at := slices.IndexFunc(p.Release.Attached, func(a lineage.Attached) bool { return a.Name == InputsArchive })
	if at < 0 {
		return cause
	}
	name := filepath.Join(c.Folder, InputsArchive)
	info, err := os.Stat(name)
	if err != nil {
		err = fmt.Errorf("%q is missing", InputsArchive)
	} else if err = hasContent(name, fs.FileInfoToDirEntry(info), p.Release.Attached[at].SHA256, "is not the file that the proof lists"); err != nil {
		err = fmt.Errorf("%q %w", InputsArchive, err)
	}
	switch {
	case err == nil:
		return cause
	case !w.Whole:
		return fmt.Errorf("%v, and %w", err, cause)
	}
	c.Report = check.Failed(w.File, fmt.Errorf("%v, so the check could not go on: %w", err, cause))
	return nil
}
