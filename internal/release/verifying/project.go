package verifying

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
)

// openProject opens, at the given tag, the project that contains the directory `source`. If that project defines no
// release, it opens the project whose gavel.toml the proof names.
//
// The user's directory has priority over the proof. The commit may contain a copy of somebody else's project, whose
// gavel.toml trusts that person's farm and account.
func openProject(ctx context.Context, source, tag string, proof proofFile) (*recipe.Commit, error) {
	c, none := recipe.Open(ctx, source, tag)
	if !errors.Is(none, recipe.ErrNoRelease) {
		return c, none
	}
	p, err := proof()
	if err != nil {
		return nil, fmt.Errorf("%w for this directory, and the proof names no other project (%w)", none, err)
	}
	file := claimedFile(p)
	if slices.ContainsFunc(strings.Split(file, "/"), func(dir string) bool { return slices.Contains(foreignDirs, strings.ToLower(dir)) }) {
		return nil, fmt.Errorf("%w for this directory, and the proof is for %.400q, which may be a copy of somebody else's project. If you trust that project, run the check in its directory", none, file)
	}
	return recipe.OpenFile(ctx, source, tag, file)
}

// foreignDirs are the usual directories for vendored projects. openProject does not fall back to a project in one of them.
// That project's authors choose its farm and account, so they could make a valid proof for any file.
var foreignDirs = []string{"vendor", "vendored", "node_modules", "third_party", "third-party", "thirdparty", "3rdparty", "external", "extern", "deps", "subprojects", "testdata"}

// claimedFile returns the path of the gavel.toml that a proof's actions name, or "".
func claimedFile(p *lineage.Proof) string {
	for i := 0; i < len(p.Blobs) && p.Release != nil && len(p.Release.Jobs) > 0; i++ {
		if file := recipe.FileIn(p.Blobs[i], p.Release.Jobs[0].Name, p.Commit); file != "" {
			return file
		}
	}
	return ""
}

// sameProject returns an error if the proof is for a different gavel.toml of the commit than c.File.
func sameProject(c *recipe.Commit, p *lineage.Proof) error {
	if file := claimedFile(p); file != "" && file != c.File {
		return fmt.Errorf("the proof is for the project %.400q, but the check is for %s: if you trust that project, run the check in the clone's directory %.400q", file, c.File, path.Dir(file))
	}
	return nil
}

// noteProject adds a note to the report if the project was taken from the proof, not from the user's directory.
func (q *inquiry) noteProject() {
	if q.commit.Named {
		q.report.Release.Notes = append(q.report.Release.Notes, fmt.Sprintf("the proof chose the project %s. That project decides which farm and account are trusted. To require a particular project, run the check in its directory", q.commit.File))
	}
}
