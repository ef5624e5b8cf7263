package crate

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"path"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/published/ecosystem"
)

// maxTOMLBytes limits a manifest or a lock file. The manifest of web-sys has 60 KB, and the largest lock files have 600 KB.
const maxTOMLBytes = 2 << 20

// maxTOMLMarks limits how many characters in a TOML file may begin a value or a nesting level. The parser recurses at
// each level, and its time grows with the square of the number of keys. The largest real lock files have 30,000 such
// characters.
const maxTOMLMarks = 50_000

func readTOML(files ecosystem.Files, name string) (table, error) {
	text, ok := files.Read(name)
	if !ok || len(text) > maxTOMLBytes {
		return nil, errors.New("the file is missing or too large")
	}
	marks := 0
	for _, mark := range []string{"=", "[", "{", "."} {
		marks += bytes.Count(text, []byte(mark))
	}
	if marks > maxTOMLMarks {
		return nil, errors.New("the file has too many keys or levels")
	}
	t := table{}
	err := toml.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &t)
	return t, err
}

// source is a Cargo.toml of the commit, together with the Cargo.toml of its workspace.
type source struct {
	dir, topDir string
	own, top    table // top is own if there is no workspace
}

func newSource(commit ecosystem.Commit, dir string, own table) *source {
	s := &source{dir, dir, own, own}
	at := dir
	if named := ecosystem.Text(ecosystem.Sub(own, "package")["workspace"]); named != "" {
		at = ecosystem.Dir(path.Join(dir, named, manifestFile))
	}
	for ; ; at = ecosystem.Dir(at) {
		if top, err := readTOML(commit, path.Join(at, manifestFile)); err == nil && top["workspace"] != nil {
			s.topDir, s.top = at, top
			return s
		}
		if at == "" {
			return s
		}
	}
}

func inherits(value any) bool {
	t, _ := value.(table)
	return t["workspace"] == true
}

// field returns a value of [package], which may come from the workspace.
func (s *source) field(key string) any {
	value := ecosystem.Sub(s.own, "package")[key]
	if key != "metadata" && inherits(value) {
		return ecosystem.Sub(s.top, "workspace", "package")[key]
	}
	return value
}

func (s *source) version() string { return cmp.Or(ecosystem.Text(s.field("version")), "0.0.0") }

// resolver returns the version of the resolver that the workspace uses.
func (s *source) resolver() string {
	top := &source{own: s.top, top: s.top}
	return cmp.Or(ecosystem.Text(ecosystem.Sub(s.top, "workspace")["resolver"]), ecosystem.Text(top.field("resolver")), resolverOf(top.field("edition")))
}

func resolverOf(edition any) string {
	return cmp.Or(map[string]string{"2021": "2", "2024": "3"}[ecosystem.Text(edition)], "1")
}

// inherited returns the manifest with the values that it inherits from the workspace filled in. It does not resolve
// inherited dependencies.
func (s *source) inherited() table {
	out, pkg := maps.Clone(s.own), table{}
	for key := range ecosystem.Sub(s.own, "package") {
		pkg[key] = s.field(key)
	}
	pkg["version"], out["package"] = s.version(), pkg
	if inherits(out["lints"]) {
		out["lints"] = ecosystem.Sub(s.top, "workspace", "lints")
	}
	if inherits(out["badges"]) {
		out["badges"] = ecosystem.Sub(s.top, "workspace", "package", "badges")
	}
	delete(pkg, "workspace")
	for _, key := range []string{"workspace", "patch", "replace"} {
		delete(out, key)
	}
	return out
}
