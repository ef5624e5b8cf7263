package comparefolder

import (
	"path"
	"slices"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// maxLinks limits the length of a chain of links. Linux has the same limit.
const maxLinks = 40

// Output is an entry that a released job has made.
type Output struct {
	Entry
	Sum lineage.Sum // of a file
	Job string      // empty for a line of SHA256SUMS that no job has made
}

// Layout says which outputs belong in a folder. A reader with a clone fills it in from the commit. A reader without one
// gets it from Infer.
type Layout struct {
	Outputs []Output   // the files among them are sorted by path
	Builds  []build.ID // of the released jobs; Infer leaves it empty
	Flat    bool       // the commit says that the folder has no subdirectories

	inferred *inference // nil if the layout follows from the commit
}

func (l *Layout) files() []Output {
	return slices.DeleteFunc(slices.Clone(l.Outputs), func(o Output) bool { return o.Kind != File })
}

// fileWith returns the path of a released file with this digest, or "".
func (l *Layout) fileWith(sum lineage.Sum) string {
	if at := slices.IndexFunc(l.Outputs, func(o Output) bool { return o.Kind == File && o.Sum == sum }); at >= 0 {
		return l.Outputs[at].Path
	}
	return ""
}

// resolveLinks returns the path p with its symbolic links resolved. links maps each link's path to its target.
func resolveLinks(p string, links map[string]string) string {
	for range maxLinks {
		link := p
		for link != "." && link != "/" && links[link] == "" {
			link = path.Dir(link)
		}
		if links[link] == "" {
			break
		}
		p = path.Join(path.Dir(link), links[link], p[len(link):])
	}
	return p
}
