package jobs

import (
	"context"
	"fmt"
	"path"

	"gavel/cas/tree"
	"gavel/internal/published"
)

// checkVersions refuses a new release if one of its packages has another version than the tag. A registry would take
// such a package for the old version. A rebuild must give the same folder as the release, and refuses nothing.
func (r *run) checkVersions(ctx context.Context) error {
	for _, t := range r.released() {
		if t.OwnVersion || r.release.first != nil {
			continue
		}
		for _, m := range t.Result.Outputs {
			if m.Type != tree.File {
				continue
			}
			if err := published.CheckVersion(ctx, path.Join(t.Dir, m.Path), m.Local, r.release.commit.Tag); err != nil {
				return fmt.Errorf("nothing was written, because %w. Set the version in the package's manifest. "+
					"If the job %s has versions of its own, give it own-version = true instead. Then commit, and tag the new commit. git tag -f moves a tag that you have not pushed", err, t.Name)
			}
		}
	}
	return nil
}
