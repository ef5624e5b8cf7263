package published

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/archive"
	"gavel/internal/published/crate"
	"gavel/internal/published/ecosystem"
	"gavel/internal/published/gomodule"
	"gavel/internal/published/npm"
	"gavel/internal/published/python"
)

// listing has the members of a published or a built file, by their paths below its top folder. A file that is no archive is its own
// only member. It implements ecosystem.Files.
type listing struct {
	ctx         context.Context // for Read, whose interface has none
	name, local string
	archive     *archive.Archive // nil for a plain file
	top         string
	members     map[string]*archive.Member // files, links and empty directories
	paths       []string                   // of the files and links, sorted
	layout      *ecosystem.Layout          // its Kind is empty if no ecosystem knows the file
	passes      int
	err         error // the first failure of Read
}

// metadataName matches the paths of the metadata files that the rules for crates, npm and Python are likely to read.
var metadataName = lazyregexp.New(`^[^/]+/(package\.json|Cargo\.[a-z.]+|\.cargo_vcs_info\.json|PKG-INFO|setup\.cfg|pyproject\.toml)$`)

func isMetadata(p string) bool {
	return strings.Contains(p, "-info/") || strings.Count(p, "/") == 1 && metadataName.MatchString(p)
}

// list reads a file, and finds its top folder and its layout.
func list(ctx context.Context, name, local string, c *commit, id string) (*listing, error) {
	l := &listing{ctx: ctx, name: name, local: local, layout: &ecosystem.Layout{}}
	kept := map[bool]int64{}
	a, err := archive.Read(ctx, local, func(m archive.Member) bool {
		metadata := isMetadata(m.Path)
		if m.SizeBytes > keptBytes-kept[metadata] {
			return false
		}
		kept[metadata] += m.SizeBytes
		return true
	})
	if errors.Is(err, archive.ErrNoArchive) {
		return l, l.listPlain()
	} else if err != nil {
		return nil, err
	}
	l.archive = a
	l.index(topFolder(name, a))
	for _, lay := range []ecosystem.Rules{gomodule.Lay, crate.Lay, npm.Lay, python.Lay} {
		if layout := lay(l.asPackage(), ecosystem.Commit{Files: c, ID: id, Links: c.links, Unexported: c.isUnexported, InSubmodule: c.inSubmodule}); layout != nil {
			l.layout = layout
			return l, l.err
		}
	}
	if l.top != "" && l.countIn(c, l.top) > l.countIn(c, "") { // the folder is one of the commit, and no prefix
		l.index("")
	}
	return l, l.err
}

func (l *listing) listPlain() error {
	f, err := os.Open(l.local)
	if err != nil {
		return err
	}
	defer f.Close()
	m, sum := &archive.Member{Path: l.name, Kind: archive.File}, sha256.New()
	m.SizeBytes, err = io.Copy(sum, f)
	sum.Sum(m.SHA256[:0])
	l.members, l.paths = map[string]*archive.Member{l.name: m}, []string{l.name}
	return err
}

// topFolder returns the one folder that holds all files of an archive, or "" if there is none. It always returns "" for
// a wheel or a jar, because their first folder is part of the installed paths.
func topFolder(name string, a *archive.Archive) (top string) {
	if a.Zip && slices.Contains([]string{".whl", ".jar"}, path.Ext(name)) {
		return ""
	}
	if top = moduleFolder(a); top != "" {
		return top
	}
	for _, m := range a.Members {
		first, _, below := strings.Cut(m.Path, "/")
		switch {
		case m.Path == "." && m.Kind == archive.Directory:
		case !below && m.Kind != archive.Directory, top != "" && first != top:
			return ""
		default:
			top = first
		}
	}
	return top
}

// moduleFolder returns the folder MODULE@VERSION if it holds all members of a zip, and otherwise "".
func moduleFolder(a *archive.Archive) string {
	at := slices.IndexFunc(a.Members, func(m archive.Member) bool { return m.Kind != archive.Directory })
	if !a.Zip || at < 0 {
		return ""
	}
	top := gomodule.Top(a.Members[at].Path)
	outside := func(m archive.Member) bool {
		above := m.Kind == archive.Directory && strings.HasPrefix(top+"/", m.Path+"/")
		return !above && !strings.HasPrefix(m.Path, top+"/")
	}
	if slices.ContainsFunc(a.Members, outside) {
		return ""
	}
	return top
}

func (l *listing) index(top string) {
	l.top, l.members = top, make(map[string]*archive.Member, len(l.archive.Members))
	filled := map[string]bool{".": true, "/": true, "": true, top: true}
	for i, m := range l.archive.Members {
		for dir := path.Dir(m.Path); !filled[dir]; dir = path.Dir(dir) {
			filled[dir] = true
		}
		if m.Kind != archive.Directory {
			l.members[l.below(m.Path)] = &l.archive.Members[i]
		}
	}
	l.paths = slices.Sorted(maps.Keys(l.members))
	for i, m := range l.archive.Members {
		if m.Kind == archive.Directory && !filled[m.Path] && l.members[l.below(m.Path)] == nil {
			l.members[l.below(m.Path)] = &l.archive.Members[i]
		}
	}
}

// below removes the top folder from a member's path.
func (l *listing) below(p string) string {
	if l.top == "" {
		return p
	}
	return strings.TrimPrefix(p, l.top+"/")
}

// countIn counts the members that exist in the commit below dir.
func (l *listing) countIn(c *commit, dir string) (n int) {
	for _, p := range l.paths {
		if c.files[path.Join(dir, p)] != nil {
			n++
		}
	}
	return n
}

// source returns the path that a member must have in the commit, or "" if it can have none.
func (l *listing) source(member string) string {
	if l.layout.Source != nil {
		return l.layout.Source(member)
	}
	return path.Join(l.layout.Root, member)
}

func (l *listing) asPackage() ecosystem.Package {
	return ecosystem.Package{Files: l, Name: path.Base(l.name), Zip: l.archive.Zip, Top: l.top, Digests: l.digest}
}

func (l *listing) digest(p string) (_ ecosystem.Digest, isFile bool) {
	m := l.members[p]
	if m == nil || m.Kind != archive.File {
		return ecosystem.Digest{}, false
	}
	return ecosystem.Digest{SHA256: m.SHA256, SizeBytes: m.SizeBytes}, true
}

func (l *listing) Paths() []string { return l.paths }

func (l *listing) Read(p string) (content []byte, ok bool) {
	if _, ok := l.content(p); !ok && l.members[p] != nil && l.passes < maxPasses {
		l.passes++
		l.err = cmp.Or(l.err, l.load([]string{p}))
	}
	return l.content(p)
}

// content returns the content of the member p. ok is false unless the whole content is in memory.
func (l *listing) content(p string) (_ []byte, ok bool) {
	m := l.members[p]
	if m == nil || m.Kind != archive.File {
		return nil, false
	}
	return m.Content, int64(len(m.Content)) == m.SizeBytes
}

// load reads the file again for the content of some members, as far as the limits allow.
func (l *listing) load(paths []string) error {
	wanted, left := map[string]*archive.Member{}, int64(diffBytes)
	for _, p := range paths {
		m := l.members[p]
		if _, ok := l.content(p); !ok && m != nil && m.Kind == archive.File && m.SizeBytes <= min(left, maxTextBytes) {
			wanted[m.Path] = m
			left -= m.SizeBytes
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	again, err := l.reread(wanted)
	if err != nil {
		return err
	}
	for _, m := range again {
		if first := wanted[m.Path]; first != nil && m.Content != nil && sha256.Sum256(m.Content) == first.SHA256 {
			first.Content = m.Content
			delete(wanted, m.Path)
		}
	}
	if damaged := l.archive != nil && len(l.archive.Faults) > 0; len(wanted) > 0 && !damaged { // a damaged member has no content
		return fmt.Errorf("%s has changed while gavel read it", l.local)
	}
	return nil
}

func (l *listing) reread(wanted map[string]*archive.Member) ([]archive.Member, error) {
	if l.archive == nil {
		content, err := os.ReadFile(l.local)
		return []archive.Member{{Path: l.name, Content: content}}, err
	}
	left := int64(2 * diffBytes) // a name may stand many times
	a, err := archive.Read(l.ctx, l.local, func(m archive.Member) bool {
		if first := wanted[m.Path]; first == nil || first.SizeBytes != m.SizeBytes {
			return false
		}
		left -= m.SizeBytes
		return left >= 0
	})
	if err != nil {
		return nil, err
	}
	return a.Members, nil
}

// forget frees the memory that holds the content of the archive's files. It keeps the content of metadata files, and of
// the paths in the map `needed`, for which the report may show a diff.
func (l *listing) forget(needed map[string]*remainder) {
	for p, m := range l.members {
		if needed[p] == nil && !isMetadata(m.Path) {
			m.Content = nil
		}
	}
}
