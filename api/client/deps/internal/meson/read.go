// Package meson reads the wrap files of a Meson project. It says which archives and commits they name,
// and puts the archives where Meson keeps its downloads. It never runs Meson, and does not look for
// further wrap files inside of archives.
package meson

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"gavel/api/client/deps/fetch"
	"gavel/api/client/deps/internal/locktext"
)

// Read is as fetch.Wanted describes it.
func Read(_ context.Context, _ *fetch.Client, dir string, locks []string, _ string) (*fetch.Wanted, error) {
	out := &fetch.Wanted{Written: map[string][]byte{}}
	for _, name := range locks {
		if err := read(dir, name, out); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return out, nil
}

// read adds what one wrap file names.
func read(dir, name string, to *fetch.Wanted) error {
	text, recoded, err := locktext.Read(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	w, err := parse(string(text))
	if err != nil {
		return err
	}
	w.lock, w.name, w.dir = name, strings.TrimSuffix(path.Base(name), ".wrap"), filepath.Join(dir, path.Dir(name))
	if recoded {
		to.Written[fetch.InProject(name)] = text
	}
	if w.kind == "redirect" || w.vendored() { // a redirect leads into a subproject that is there already
		return nil
	}
	if err := w.add(to); err != nil {
		if w.required() {
			return err
		}
		to.Notes = append(to.Notes, fmt.Sprintf("%s is left out, so the image must have %s if the build needs it: %v", name, w.name, err))
	}
	return nil
}

// wrap is the first section of a wrap file.
type wrap struct {
	kind   string // file, git, …
	values map[string]string

	lock, name string
	dir        string // subprojects, on this machine
}

var (
	section = regexp.MustCompile(`^\[wrap-([a-z]+)\]`)
	setting = regexp.MustCompile(`^([\w-]+)\s*[=:]\s*(.*)$`)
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
				return nil, fmt.Errorf("line %d is indented, so Meson takes it for a part of %s: remove the blanks", i+1, last)
			}
		case line[0] == '[':
			return w, nil
		case pair == nil:
			return nil, fmt.Errorf("line %d: want KEY = VALUE", i+1)
		default:
			last, depth = strings.ToLower(pair[1]), indented
			if _, twice := w.values[last]; twice {
				return nil, fmt.Errorf("line %d: %s is there twice", i+1, last)
			}
			w.values[last] = pair[2]
		}
	}
	if w.kind == "" {
		return nil, errors.New("it is empty: want [wrap-file] or [wrap-git]")
	}
	return w, nil
}

// vendored reports whether the subproject is a part of the project. One that Meson has downloaded is
// not, because git usually ignores it.
func (w *wrap) vendored() bool {
	at := filepath.Join(w.dir, w.name)
	if name := w.values["directory"]; name != "" {
		at = filepath.Join(w.dir, name)
	}
	entries, _ := os.ReadDir(at) // what cannot be read is not there
	_, err := os.Stat(filepath.Join(at, ".meson-subproject-wrap-hash.txt"))
	return len(entries) > 0 && err != nil
}

// required reports whether meson.build asks for the subproject itself. Other wraps only stand in for
// libraries that the image lacks.
func (w *wrap) required() bool {
	text, _, err := locktext.Read(filepath.Join(filepath.Dir(w.dir), "meson.build"))
	return err != nil || regexp.MustCompile(`(?m)^[^#\n]*\bsubproject\(\s*'`+regexp.QuoteMeta(strings.ToValidUTF8(w.name, "?"))+`'`).Match(text)
}

// add adds the wrap's source and its patch, or nothing.
func (w *wrap) add(to *fetch.Wanted) error {
	if w.kind != "file" && w.kind != "git" {
		return fmt.Errorf("it is a wrap-%s, and gavel brings only a wrap-file or a wrap-git", w.kind)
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
		return errors.New("it has no source_filename")
	}
	to.Files = append(to.Files, files...)
	return nil
}

// file returns the archive of the source or of the patch.
func (w *wrap) file(part string) (*fetch.File, error) {
	name := w.values[part+"_filename"]
	if !filepath.IsLocal(name) || name == "." || strings.ContainsAny(name, `/\`) {
		return nil, fmt.Errorf("its %s_filename %.100q is not the name of a file", part, name)
	}
	if w.values[part+"_hash"] == "" {
		return nil, fmt.Errorf("it has no %s_hash, without which a file cannot be checked", part)
	}
	sum, err := fetch.ParseHex(fetch.SHA256, w.values[part+"_hash"])
	if err != nil {
		return nil, fmt.Errorf("its %s_hash: %w", part, err)
	}
	f := &fetch.File{
		Package: fetch.Generic(name, w.values[part+"_url"], sum), Label: w.name, Name: name, Lock: w.lock, Sums: []fetch.Sum{sum},
		Local: []string{filepath.Join(w.dir, "packagecache", name)}, Place: fetch.InProject(path.Join(path.Dir(w.lock), "packagecache", name)),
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
