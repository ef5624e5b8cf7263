package packagelocks

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// Commit is a job's directory at a commit.
type Commit struct {
	// Names has the paths of its files and links.
	Names []string
	// Content returns a file's bytes, or nil if the commit does not decide them, as for the output of another job.
	Content func(name string) []byte
}

// Glob implements Dir.
func (c Commit) Glob(below, pattern string) (found []string) {
	prefix := strings.TrimPrefix(below+"/", "./")
	for _, name := range c.Names {
		name, isBelow := strings.CutPrefix(name, prefix)
		if matches, _ := path.Match(pattern, name); isBelow && matches { // the patterns are well-formed
			found = append(found, name)
		}
	}
	return found
}

// standIn matches a pointer of Git LFS, and the markers of a merge conflict, at which the client stops reading.
var standIn = lazyregexp.New(`\Aversion https://git-lfs|(?m)^(<{7}|={7}|>{7}|\|{7})( |$)`)

// Read implements Dir.
func (c Commit) Read(name string) ([]byte, bool) {
	raw := c.Content(name)
	text, err := userinput.Text(raw)
	return text, raw != nil && err == nil && !standIn.Match(text)
}

// mayHave reports whether a path is a file or a directory, or lies behind a link.
func (c Commit) mayHave(p string) bool {
	return slices.ContainsFunc(c.Names, func(name string) bool {
		return strings.HasPrefix(name+"/", p+"/") || strings.HasPrefix(p, name+"/")
	})
}
