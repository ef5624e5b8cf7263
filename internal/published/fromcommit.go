package published

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/archive"
	"gavel/internal/published/ecosystem"
)

// reason is the reason why the commit does not explain an archive member.
type reason uint8

const (
	absent    reason = iota + 1 // the commit has nothing at its path
	changed                     // the commit has other bytes, or another kind, target or mode
	metadata                    // the layout does not accept it
	undecided                   // the clone cannot tell
)

// remainder is an archive member that the commit does not explain, with the reason.
type remainder struct {
	reason reason
	ecosystem.Verdict
	exported []byte // the commit's file as git archive writes it, if that differs from its blob
}

func contradiction(against, format string, args ...any) *remainder {
	return &remainder{reason: changed, Verdict: ecosystem.Verdict{Outcome: ecosystem.Contradicts, Why: fmt.Sprintf(format, args...), Against: against}}
}

func unread(r reason, format string, args ...any) *remainder {
	return &remainder{reason: r, Verdict: ecosystem.Verdict{Outcome: ecosystem.Unread, Why: fmt.Sprintf(format, args...)}}
}

// match compares the members of l with the commit, and returns the members that the commit does not explain.
func (c *commit) match(l *listing) (map[string]*remainder, error) {
	left := map[string]*remainder{}
	for p, m := range l.members {
		verdict, written := l.layout.Metadata[p]
		switch {
		case !written:
			if r := c.compare(m, l.source(p), l.layout.IgnoresModes); r != nil {
				left[p] = r
			}
		case m.Kind != archive.File:
			left[p] = contradiction("", "metadata must be a plain file")
		case verdict.Outcome != ecosystem.Agrees:
			left[p] = &remainder{reason: metadata, Verdict: verdict}
		}
	}
	if err := c.matchExports(l, left); err != nil {
		return nil, err
	}
	return left, c.err
}

// compare compares a member with the commit's entry at the path source. It returns nil if they are equal, and otherwise
// the reason why not.
func (c *commit) compare(m *archive.Member, source string, anyMode bool) *remainder {
	followed := c.follow(source)
	exact, e := c.files[source], c.files[followed]
	switch submodule := c.lackingSubmodule(followed); {
	case source == "":
		return unread(absent, "the commit has no such file")
	case m.Kind == archive.Link && exact != nil && exact.isLink() && exact.Target == m.Target && m.Target != "":
		return nil
	case m.Kind == archive.Directory && c.directories[followed]:
		return nil
	case submodule != "":
		return unread(undecided, "it lies in the submodule %q, which the clone lacks. Check the release out, and run `%s`", submodule, gitcheckout.FetchSubmodules)
	case exact == nil && e == nil && !c.directories[followed]:
		return unread(absent, "the commit has no such %s", kindName(m))
	case m.Kind == archive.Link && exact != nil && exact.isLink():
		return contradiction("", "it links to %q, and the commit's link to %q", m.Target, exact.Target)
	case m.Kind != archive.File || e == nil:
		return contradiction("", "the commit has another kind of entry in place of this %s", kindName(m))
	case e.SHA256 != m.SHA256:
		return c.compareLFS(m, e, anyMode)
	}
	return compareMode(m, e, anyMode)
}

func kindName(m *archive.Member) string {
	switch m.Kind {
	case archive.Link:
		return fmt.Sprintf("link (to %q)", m.Target)
	case archive.Directory:
		return "empty directory"
	}
	return "file"
}

func compareMode(m *archive.Member, e *entry, anyMode bool) *remainder {
	switch {
	case anyMode || !m.HasMode || m.Executable == e.Executable:
		return nil
	case m.Executable:
		return contradiction("", "it is executable, and the commit's file is not")
	}
	return contradiction("", "the commit's file is executable, and this one is not")
}

// lfsPointer matches a pointer of Git LFS, which is smaller than 1,024 bytes.
var lfsPointer = lazyregexp.New(`\Aversion https://git-lfs\.github\.com/spec/v1\noid sha256:([0-9a-f]{64})\nsize \d+\n\z`)

// compareLFS judges a file of the archive whose bytes differ from the commit's blob. The file still matches if that
// blob is a Git LFS pointer, and names the file's digest. It returns nil for a match.
func (c *commit) compareLFS(m *archive.Member, e *entry, anyMode bool) *remainder {
	var pointer [][]byte
	if c.attributes && e.SizeBytes < 1024 {
		text, _ := c.Read(e.Name)
		pointer = lfsPointer.FindSubmatch(text)
	}
	sum := hex.EncodeToString(m.SHA256[:])
	if pointer == nil || string(pointer[1]) != sum {
		return contradiction(e.Name, "it differs from the commit's file")
	}
	if r := compareMode(m, e, anyMode); r != nil {
		return r
	}
	local, err := gitcheckout.LFSPath(c.ctx, e.in.dir, sum)
	if err == nil {
		_, err = os.Stat(local)
	}
	if err != nil {
		return unread(undecided, "the commit names its digest for Git LFS, but the clone lacks the content. Run `git lfs fetch`")
	}
	return nil
}

// matchExports compares the changed members again, with the commit's files as git archive exports them under
// .gitattributes.
func (c *commit) matchExports(l *listing, left map[string]*remainder) error {
	if !c.attributes {
		return nil
	}
	wanted := map[*repository]map[string][]string{} // the members, by their files' paths in each repository
	var all []string
	for p, r := range left {
		if e := c.files[r.Against]; r.reason == changed && e != nil {
			if wanted[e.in] == nil {
				wanted[e.in] = map[string][]string{}
			}
			name := strings.TrimPrefix(e.Name, e.in.at)
			wanted[e.in][name] = append(wanted[e.in][name], p)
		}
	}
	for in, members := range wanted {
		err := in.export(c.ctx, slices.Sorted(maps.Keys(members)), func(name string, content io.Reader) error {
			sum := sha256.New()
			text, err := io.ReadAll(io.LimitReader(io.TeeReader(content, sum), maxTextBytes))
			if err != nil {
				return err
			}
			rest, err := io.Copy(sum, content)
			e := c.files[in.at+name]
			for _, p := range members[name] {
				if m := l.members[p]; bytes.Equal(sum.Sum(nil), m.SHA256[:]) {
					left[p] = compareMode(m, e, l.layout.IgnoresModes)
				} else if rest == 0 && int64(len(text)) != e.SizeBytes {
					left[p].exported = text
					all = append(all, p)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	maps.DeleteFunc(left, func(_ string, r *remainder) bool { return r == nil })
	if err := l.load(all); err != nil {
		return err
	}
	for _, p := range all {
		r := left[p]
		blob, _ := c.Read(r.Against)
		if content, ok := l.content(p); ok && differsOnlyInRefs(blob, r.exported, content) {
			r.reason, r.Outcome, r.Why = undecided, ecosystem.Unread, "export-subst fills it with names of refs or short ids, which differ between clones"
		}
	}
	return nil
}

// byClone matches the placeholders of export-subst whose values depend on the clone.
var byClone = lazyregexp.New(`\$Format:[^$]*%[-+ ]?([dDhtp]|\(describe|\(decorate)[^$]*\$`)

// differsOnlyInRefs reports whether two versions of a file differ only in lines that git fills in differently in each
// clone.
//
// blob is the file in the commit, and may have placeholders of export-subst, such as $Format:%d$ for the names of
// branches and tags. The argument `exported` is the file as git archive writes it here, and `published` is the file in
// the published archive.
func differsOnlyInRefs(blob, exported, published []byte) bool {
	newline := []byte("\n")
	raw, ours, theirs := bytes.Split(blob, newline), bytes.Split(exported, newline), bytes.Split(published, newline)
	if len(raw) != len(ours) || len(ours) != len(theirs) {
		return false
	}
	for i := range raw {
		filled := byClone.Match(raw[i]) && !byClone.Match(ours[i])
		if !filled && !bytes.Equal(ours[i], theirs[i]) {
			return false
		}
	}
	return true
}

// containerFindings returns the problems of an archive as a whole, such as ambiguous entries or colliding names.
func (c *commit) containerFindings(l *listing) (found []ecosystem.Verdict) {
	add := func(o ecosystem.Outcome, why string) { found = append(found, ecosystem.Verdict{Outcome: o, Why: why}) }
	for _, fault := range l.archive.Faults {
		add(ecosystem.Contradicts, fault)
	}
	foreign := func(p string) bool {
		source := l.source(l.below(p))
		return c.files[source] == nil && !c.directories[source]
	}
	for _, twins := range l.archive.Twins {
		if slices.ContainsFunc(twins, foreign) {
			add(ecosystem.Contradicts, fmt.Sprintf("the names %q are one name on some file systems, and the commit does not have them all", twins))
		}
	}
	if len(l.paths) == 0 {
		add(ecosystem.Unread, "the archive has no file")
	}
	if l.archive.Zip || l.top != "" {
		return found
	}
	const stripped = "the archive does not have the commit's files in one top folder. An installer removes the first part of each path, so it would put files in other places"
	installable := slices.ContainsFunc(l.paths, func(p string) bool { return strings.Count(p, "/") == 1 && path.Base(p) == "package.json" })
	if path.Ext(l.name) == ".crate" || installable && path.Ext(l.name) == ".tgz" {
		add(ecosystem.Contradicts, stripped)
	} else if installable {
		add(ecosystem.Unread, stripped)
	}
	return found
}

// leftOut returns the files that the commit has in the package's directory, but that the archive l lacks. The result
// `all` lists every such file. The result `beside` lists only those that lie in the same folder as a file that the
// archive does have.
func (c *commit) leftOut(l *listing) (all, beside []string) {
	shipped, folders := make(map[string]bool, len(l.paths)), map[string]bool{}
	for _, p := range l.paths {
		source := l.source(p)
		shipped[source], shipped[c.follow(source)], shipped[l.layout.Metadata[p].Against] = true, true, true
		if c.files[source] != nil {
			folders[path.Dir(source)] = true
		}
	}
	for _, p := range c.paths {
		if shipped[p] || l.layout.Root != "" && !strings.HasPrefix(p, l.layout.Root+"/") {
			continue
		}
		all = append(all, p)
		if folders[path.Dir(p)] {
			beside = append(beside, p)
		}
	}
	return all, beside
}
