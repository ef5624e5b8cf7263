package archive

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// pathOf counts an entry, checks its name, and returns its clean path. The returned path never leads out of the
// archive's folder, whatever the name is.
func (r *reader) pathOf(name string, kind Kind) (string, error) {
	r.entries++
	r.textBytes += len(name)
	if len(name) > maxPathBytes || strings.Count(name, "/") > maxDepth {
		return "", fmt.Errorf("%w: a name has more than %d bytes or %d directories", ErrLimit, maxPathBytes, maxDepth)
	}
	clean := path.Clean("/" + name)[1:]
	switch {
	case strings.HasPrefix(name, "/"), len(name) > 1 && name[1] == ':':
		r.fault("the name %q is absolute", name)
	case strings.Contains("/"+name+"/", "/../"):
		r.fault("the name %q has .. in it", name)
	case strings.Contains(name, `\`):
		r.fault("the name %q has a backslash, which some programs take for a slash", name)
	case strings.Contains(name, "\x00"):
		r.fault("the name %q has a zero byte, at which some programs end it", name)
	case name == "", kind != Directory && (strings.HasSuffix(name, "/") || path.Base(name) == "."):
		r.fault("the name %q does not fit the type of its entry", name)
	case clean == "":
	case strings.HasPrefix(name, "./"):
		r.dotted = name
	default:
		r.undotted = name
	}
	return clean, r.checkLimits()
}

// add appends a member to the listing. It does not list the entry "./", but checks its mode, because that mode is
// applied to the folder into which the archive is unpacked.
func (r *reader) add(m Member) {
	r.textBytes += len(m.Target)
	if m.Kind == Link && (m.Target == "" || strings.Contains(m.Target, "\x00")) {
		r.fault("the link %q has the impossible target %q", m.Path, m.Target)
	}
	if m.Path != "" {
		r.Members = append(r.Members, m)
	} else if m.WorldWritable {
		r.danger("it lets everybody change the folder into which it is unpacked")
	}
}

// checkNames finds members whose names conflict: duplicates, paths below a non-directory, and names that differ only in
// case or Unicode form.
func (r *reader) checkNames() {
	if r.dotted != "" && r.undotted != "" {
		r.fault("%q begins with ./ and %q does not, so a program that strips the top folder puts them at different depths", r.dotted, r.undotted)
	}
	count := make(map[string]int, len(r.Members))
	byKey := make(map[string][]*Member, len(r.Members)) // without directories, which merge
	keys := make([]string, len(r.Members))
	for i := range r.Members {
		m := &r.Members[i]
		keys[i] = foldedPath(m.Path)
		if count[m.Path]++; count[m.Path] == 2 {
			r.fault("it has the name %q twice", m.Path)
		} else if count[m.Path] == 1 && m.Kind != Directory {
			byKey[keys[i]] = append(byKey[keys[i]], m)
		}
	}
	twins := map[string][]string{} // has the members that need a directory where a file's twin is
	for i, m := range r.Members {
		key, dir := keys[i], m.Path
		if m.Kind != Directory {
			key, dir = parent(key), parent(dir)
		}
		for ; key != ""; key, dir = parent(key), parent(dir) {
			others := byKey[key]
			switch {
			case len(others) == 0, dir == m.Path && count[dir] > 1:
			case len(others) > 1, others[0].Kind == Link, others[0].Path == dir:
				r.fault("%q lies below %q, which is no directory", m.Path, others[0].Path)
			default:
				twins[key] = append(twins[key], m.Path)
			}
		}
	}
	for key, members := range byKey {
		if group := twins[key]; len(group)+len(members) > 1 {
			for _, m := range members {
				group = append(group, m.Path)
			}
			slices.Sort(group)
			r.Twins = append(r.Twins, group)
		}
	}
	slices.SortFunc(r.Twins, slices.Compare)
}

func parent(name string) string { return name[:max(0, strings.LastIndexByte(name, '/'))] }

// foldedPath folds the case and the Unicode form of a path, so that paths that macOS or Windows treats as equal give
// the same result.
func foldedPath(name string) string {
	if isASCII(name) {
		return strings.ToLower(name)
	}
	return norm.NFD.String(cases.Fold().String(norm.NFD.String(name)))
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf })
}
