package verifying

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
)

// SumOfInputs returns one digest over the paths and contents of all files in the directory of inputs of a release's folder.
// It returns an error for an entry that gavel release would not write.
func SumOfInputs(folder string) (lineage.Sum, error) {
	return comparefolder.SumOfInputs(disk{context.Background(), folder}, comparefolder.Entry{Path: InputsName, Kind: comparefolder.Dir})
}

// blameInputs finds out whether damaged inputs explain why a check has stopped. The inputs are the copies of packages
// and other downloads in the release's folder. The argument `cause` is the error that stopped the check, such as a
// missing package.
//
// If the inputs are intact, it returns cause. If they are missing or changed and the whole folder is being checked, it
// stores a failed report in c.Report and returns nil. If only one file is being checked, it returns an error that names
// both problems.
func (c *Checked) blameInputs(ctx context.Context, w Wanted, cause error) error {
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
	} else if err = comparefolder.CheckInputs(disk{ctx, c.Folder}, comparefolder.Entry{Path: listed.Name, Kind: kindOf(info.Mode())}, listed.SHA256); err != nil {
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
