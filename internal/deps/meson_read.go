package deps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// This file reads the wrap files of a Meson project. It says which archives and commits they name, and puts the
// archives where Meson keeps its downloads. It never runs Meson, and does not look for further wrap files inside of
// archives.

// ReadWrap returns the archives and commits that Meson wrap files name. The argument `dir` is the project's directory, and
// `locks` are the paths of the wrap files in it.
func ReadWrap(_ context.Context, _ *fetch.Client, dir string, locks []string, _ string) (*fetch.Wanted, error) {
	out := &fetch.Wanted{Written: map[string][]byte{}}
	for _, name := range locks {
		w, err := readWrap(dir, name)
		if err == nil {
			err = w.add(out)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if w.recoded != nil {
			out.Written[fetch.InProject(name)] = w.recoded
		}
	}
	return out, nil
}

// ChooseWraps splits automatically detected Meson wrap files into those to fetch (the result `chosen`) and those to omit
// (the result `left`). It omits a wrap that pins no hash or commit, because such a wrap is usually just a fallback for
// a library that the image lacks. It keeps the wrap anyway if meson.build asks for that subproject directly. A wrap
// that only redirects to another wrap is in neither list.
//
// If two wraps have the same name, Meson uses the one that is higher in the directory tree. That one must come first in
// the argument `locks`. The later one is in neither list.
func ChooseWraps(dir string, locks []string) (chosen, left []string) {
	text, _, _ := locktext.Read(filepath.Join(dir, "meson.build")) // Meson says what is wrong with it
	required, seen := map[string]bool{}, map[string]bool{}
	for _, call := range subproject.FindAllSubmatch(text, -1) {
		required[string(call[1])+".wrap"] = true
	}
	for _, name := range locks {
		w, err := readWrap(dir, name)
		if base := path.Base(name); seen[base] || err == nil && w.kind == "redirect" {
			continue
		} else {
			seen[base] = true
			if err == nil && !required[base] && w.add(&fetch.Wanted{}) != nil {
				left = append(left, name)
			} else {
				chosen = append(chosen, name)
			}
		}
	}
	return chosen, left
}

// readWrap reads one wrap file.
func readWrap(dir, name string) (*wrap, error) {
	text, recoded, err := locktext.Read(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	w, err := parse(string(text))
	if err != nil {
		return nil, err
	}
	if recoded {
		w.recoded = text
	}
	w.dir, w.lock, w.name = dir, name, strings.TrimSuffix(path.Base(name), ".wrap")
	return w, nil
}

// wrap holds the first section of a Meson wrap file.
type wrap struct {
	kind   string // file, git, …
	values map[string]string

	dir, lock, name string // the project on this machine, the wrap file in it, and the subproject
	recoded         []byte // the file as Meson can read it, if that differs
}

var (
	section    = lazyregexp.New(`^\[wrap-([a-z]+)\]`)
	setting    = lazyregexp.New(`^([\w-]+)\s*[=:]\s*(.*)$`)
	subproject = lazyregexp.New(`(?m)^[^#\n]*\bsubproject\(\s*'([^']+)'`)
)

// parse reads a wrap file as Python's configparser does.
func parse(text string) (*wrap, error) {
	w := &wrap{values: map[string]string{}}
	last, depth := "", 0 // the key before, and how far it is indented
	for i, whole := range strings.Split(text, "\n") {
		line := strings.TrimSpace(whole)
		indented := strings.Index(whole, line)
		switch head, pair := section.FindStringSubmatch(line), setting.FindStringSubmatch(line); {
		case line == "" || line[0] == '#' || line[0] == ';':
		case w.kind == "" && head == nil:
			return nil, fmt.Errorf("line %d: want [wrap-file] or [wrap-git] first", i+1)
		case w.kind == "":
			w.kind = head[1]
		case last != "" && indented > depth:
			if last != "diff_files" { // the only list
				return nil, fmt.Errorf("line %d is indented, so Meson reads it as part of %s: remove the indentation", i+1, last)
			}
		case line[0] == '[':
			return w, nil
		case pair == nil:
			return nil, fmt.Errorf("line %d: want KEY = VALUE", i+1)
		default:
			last, depth = strings.ToLower(pair[1]), indented
			if _, twice := w.values[last]; twice {
				return nil, fmt.Errorf("line %d: %s is set twice", i+1, last)
			}
			value := strings.TrimSpace(pair[2]) // like Python, also a no-break space
			if strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'") {
				return nil, fmt.Errorf("line %d: Meson reads the quotes as part of %s: remove them", i+1, last)
			}
			w.values[last] = value
		}
	}
	if w.kind == "" {
		return nil, errors.New("the file is empty: want [wrap-file] or [wrap-git]")
	}
	return w, nil
}

// vendored reports whether the subproject's sources are part of the project. A subproject that Meson has downloaded
// does not count, because git usually ignores it.
func (w *wrap) vendored() bool {
	at := filepath.Join(w.dir, path.Dir(w.lock), cmp.Or(w.values["directory"], w.name))
	entries, _ := os.ReadDir(at) // what cannot be read is not there
	_, err := os.Stat(filepath.Join(at, ".meson-subproject-wrap-hash.txt"))
	return len(entries) > 0 && err != nil
}

// cache returns the directory in which Meson stores downloads. Subprojects share the directory of the main project.
func (w *wrap) cache() string {
	parts := strings.Split(path.Dir(w.lock), "/")
	if top := slices.Index(parts, "subprojects"); top >= 0 {
		parts = parts[:top+1]
	}
	return path.Join(append(parts, "packagecache")...)
}

// add adds the wrap's source and its patch to `to`. On an error it adds neither.
func (w *wrap) add(to *fetch.Wanted) error {
	switch directory := w.values["directory"]; {
	case directory != "" && !isName(directory):
		return fmt.Errorf("its directory %.100q is a path, but must be a single directory name", directory)
	case w.kind == "redirect" || w.vendored(): // a redirect leads into a subproject that is there already
		return nil
	case w.kind != "file" && w.kind != "git":
		return fmt.Errorf("the wrap type is wrap-%s, but gavel supports only wrap-file and wrap-git", w.kind)
	}
	var files []*fetch.File
	for _, part := range []string{"source", "patch"} {
		if w.values[part+"_url"] == "" { // it is in packagefiles, or there is none
			continue
		}
		f, err := w.file(part)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	if w.kind == "git" {
		c, err := fetch.NewCommit(w.values["url"], w.values["revision"])
		if err != nil {
			return err
		}
		c.Package, c.Label, c.Lock = "pkg:generic/"+url.QueryEscape(w.name), w.name, w.lock
		to.Commits = append(to.Commits, c)
	} else if w.values["source_filename"] == "" {
		return errors.New("the wrap has no source_filename")
	}
	to.Files = append(to.Files, files...)
	return nil
}

// isName reports whether text is a plain file name, without any directory part.
func isName(text string) bool {
	return filepath.IsLocal(text) && text != "." && !strings.ContainsAny(text, `/\`)
}

// file returns the fetch.File for one of the wrap's archives. part is "source" or "patch".
func (w *wrap) file(part string) (*fetch.File, error) {
	name := w.values[part+"_filename"]
	if !isName(name) {
		return nil, fmt.Errorf("its %s_filename %.100q is not a file name", part, name)
	}
	if w.values[part+"_hash"] == "" {
		return nil, fmt.Errorf("the wrap has no %s_hash, so gavel cannot check the download", part)
	}
	sum, err := fetch.ParseHex(fetch.SHA256, w.values[part+"_hash"])
	if err != nil {
		return nil, fmt.Errorf("invalid %s_hash: %w", part, err)
	}
	f := &fetch.File{
		Package: fetch.Generic(name, w.values[part+"_url"], sum), Label: w.name, Name: name, Lock: w.lock, Sums: []fetch.Sum{sum},
		Local: []string{filepath.Join(w.dir, w.cache(), name)}, Place: fetch.InProject(path.Join(w.cache(), name)),
	}
	for _, address := range []string{w.values[part+"_url"], w.values[part+"_fallback_url"]} {
		if address != "" {
			from := fetch.SourceAt(address)
			from.Skip = true
			f.From = append(f.From, from)
		}
	}
	return f, nil
}
