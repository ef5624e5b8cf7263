package verifying

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/display/words"
	"gavel/internal/release/recipe"
)

func (q *inquiry) listLFS(j *recipe.Job) {
	about := q.report.Release
	for _, p := range j.FromLFS() {
		about.LFS = append(about.LFS, path.Join(j.Dir, p))
	}
	slices.Sort(about.LFS)
	about.LFS = slices.Compact(about.LFS)
}

// checkVersion runs the checks that the release recipe has from version 2 on. The recipe is gavel's rule for turning a
// commit into builds. For a proof of version 1, it adds a note that names the skipped checks.
func (q *inquiry) checkVersion() {
	about := q.report.Release
	if q.commit.Version >= 2 {
		q.checkAddresses()
		return
	}
	var open []string
	if len(about.LFS) > 0 {
		open = append(open, "whether the commit's .gitattributes enables Git LFS for "+words.Paths(about.LFS)+" (the content came from LFS storage, and the commit has only a pointer to it)")
	}
	for _, ref := range withDigest(q.commit) {
		open = append(open, "whether "+ref.Source()+" has the pinned image")
	}
	note := "the proof is of the older recipe 1, which checks neither Git LFS pointers nor the digests in image addresses. This release uses neither"
	if len(open) > 0 {
		note = "the proof is of the older recipe 1, which does not check " + strings.Join(open, "; nor ")
	}
	about.Notes = append(about.Notes, note)
}
