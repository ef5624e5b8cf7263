package verifying

import (
	"path"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/upload"
	"gavel/internal/release/comparefolder"
)

// maxLinks limits the length of a chain of symlinks. Linux has the same limit.
const maxLinks = 40

// findOutputs finds the released file that matches the user's file, and records it in the report. For a whole folder, it
// lists all released files.
func (q *inquiry) findOutputs() {
	layout, err := Layout(q.commit, q.results)
	about, files := q.report.Release, Files(layout)
	switch {
	case err != nil:
		q.fail("%v", err)
		return
	case q.Whole:
		about.Files = []string{}
		for _, f := range files {
			about.Files = append(about.Files, f.Path)
		}
		return
	}
	equal := slices.DeleteFunc(files, func(f Placed) bool { return f.Digest.Sum() != q.File })
	if len(equal) == 0 {
		q.refuseUnknown(namedBy(layout, q.Name))
		return
	}
	found, named := equal[0], namedBy(layout, q.Name)
	if at := slices.IndexFunc(named, func(f Placed) bool { return f.Digest.Sum() == q.File }); at >= 0 {
		found = named[at]
	} else if len(named) > 0 {
		q.fail("the file has the name of the released file %s, but the content of %s: the files were swapped, or this one was renamed", named[0].Path, found.Path)
	} else if q.ByName { // or an old release would pass under the name of a new one
		q.fail("the file was released as %s in %s, and has another name now. If you expect that release, give --release %[2]s", found.Path, q.commit.Tag)
	}
	about.Job, about.Output, about.Path, about.Renamed = found.Job.Name, found.Output, found.Path, q.Name != "" && !endsWith(q.Name, found.Path)
	q.report.SetLast(buildOf(q.proof, found.Job).ID)
}

func endsWith(name, end string) bool { return strings.HasSuffix("/"+name, "/"+end) }

// namedBy returns the released files that the user's path, `name`, may refer to. If some released paths are suffixes of
// name, the longest one wins. Otherwise all files with name's base name match. A released symlink stands for its target.
// namedBy does not resolve name relative to the proof's directory, because anybody can copy a proof into a subdirectory.
func namedBy(layout []Placed, name string) (files []Placed) {
	entries := slices.DeleteFunc(slices.Clone(layout), func(p Placed) bool { return p.Type == tree.Dir || !endsWith(name, p.Path) })
	if len(entries) > 0 {
		entries = []Placed{slices.MaxFunc(entries, func(a, b Placed) int { return len(a.Path) - len(b.Path) })}
	} else {
		entries = slices.DeleteFunc(slices.Clone(layout), func(p Placed) bool { return path.Base(p.Path) != path.Base(name) })
	}
	for _, e := range entries {
		for range maxLinks {
			target := path.Join(path.Dir(e.Path), e.Target)
			at := slices.IndexFunc(layout, func(p Placed) bool { return p.Path == target })
			if e.Type != tree.Symlink || at < 0 {
				break
			}
			e = layout[at]
		}
		if e.Type == tree.File {
			files = append(files, e)
		}
	}
	return files
}

// refuseUnknown adds the failure for a file that no released job made. named lists the released files that have the
// same name.
func (q *inquiry) refuseUnknown(named []Placed) {
	made := func(j *jobfile.Job) bool {
		return slices.ContainsFunc(q.results[j], func(m upload.Made) bool { return m.Type == tree.File && m.Digest.Sum() == q.File })
	}
	switch at := slices.IndexFunc(q.commit.All, made); {
	case at >= 0:
		q.fail("the file is an output of job %s, which the commit does not release", q.commit.All[at].Name)
	case len(named) > 0:
		q.fail("no released job of %s made the file: the release has a file %s, with other bytes", q.commit.Tag, named[0].Path)
	case slices.Contains(append([]string{SumsName}, comparefolder.Attachable...), path.Base(q.Name)):
		q.fail("no released job of %s made the file: gavel release adds a file of that name, and gavel verify FOLDER checks it", q.commit.Tag)
	default:
		q.fail("no released job of %s made the file", q.commit.Tag)
	}
}
