package recipe

import (
	"context"
	"slices"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/ociimage"
	"gavel/internal/project/jobfile"
)

// OpenForeign is like Open, but for a tag that was not released with gavel. It also returns the content of the commit's
// gavel.toml, or nil. The commit has no jobs until the caller calls Adopt.
func OpenForeign(ctx context.Context, dir, tag string) (_ *Commit, jobs []byte, _ error) {
	t, err := gitcheckout.FindTag(ctx, dir, tag)
	if err != nil {
		return nil, nil, err
	}
	return OpenForeignAt(ctx, t)
}

// OpenForeignAt is OpenForeign for a commit that the caller has found. The clone need not have a tag of that name.
func OpenForeignAt(ctx context.Context, t *gitcheckout.Tag) (_ *Commit, jobs []byte, _ error) {
	c, jobs, err := openAt(ctx, t, "")
	if err != nil {
		return nil, nil, err
	}
	return c, jobs, c.setRelease(&jobfile.Release{}) // it names no recipe, so this cannot fail
}

// Directory returns the path of a temporary copy of the project's files. The copy exists until the commit is closed.
func (c *Commit) Directory(ctx context.Context) (string, error) {
	f, err := c.filesOf(ctx, c.top)
	if err != nil {
		return "", err
	}
	return f.dir, nil
}

// Adopt sets the commit's jobs from raw, the content of a gavel.toml. If the file has no table [release], the release
// consists of the named jobs or, without names, of all jobs that have outputs.
func (c *Commit) Adopt(raw []byte, names ...string) error {
	jobs, release, err := jobfile.ReadRelease(raw, ociimage.Source)
	if err != nil {
		return err
	}
	if release != nil {
		return c.setRelease(release)
	}
	if len(names) > 0 {
		if jobs, err = jobfile.Named(jobs, names); err != nil {
			return err
		}
	}
	return c.setRelease(&jobfile.Release{Jobs: slices.DeleteFunc(jobs, func(j *jobfile.Job) bool { return len(j.Outputs()) == 0 })})
}
