// Package python determines how an sdist or a wheel relates to a commit. It compares the metadata that affects an
// installer with the commit's manifest, or with a package that this machine has built. It only reads text, and runs
// nothing.
package python

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// Lay returns how the files of a Python package, an sdist or a wheel, map to the commit.
//
// For any other archive it normally returns nil. The exception is a source archive that omits a file of the commit, so
// that pip would install different code. The result then reports that omission.
func Lay(p ecosystem.Package, c ecosystem.Commit) *ecosystem.Layout {
	d := open(p)
	if d == nil || !d.wheel && sameFile(p, "PKG-INFO", c, "PKG-INFO") { // a plain archive of a commit that has this file
		return layPlain(p, c)
	}
	m, findings := findRoot(c, d.name, d.version)
	findings = append(findings, d.identityFindings(m)...)
	l := &ecosystem.Layout{
		Kind: "sdist", Root: m.dir, Findings: append(d.findings, findings...), Hazards: d.hazards(m),
		Metadata: judge{d, m, nil}.members(),
		Notes:    []string{"The package's description, authors, addresses and classifiers were not compared with the commit"},
	}
	if d.wheel {
		l.Kind, l.IgnoresModes = "wheel", true
		l.Source = func(member string) string { return d.source(m, member) }
	}
	l.WithBuild = func(p ecosystem.Package) map[string]ecosystem.Verdict {
		built := open(p)
		if built != nil && built.name != d.name { // another package of the same build
			built = nil
		}
		return judge{d, m, built}.members()
	}
	return l
}

// identityFindings returns the reasons why the package cannot pass under its file's name.
func (d *distribution) identityFindings(m *manifest) []ecosystem.Verdict {
	id := ecosystem.Identity{Name: d.name, Version: d.version, Root: m.dir}
	if d.wheel { // parseWheel compares its name
		return id.Findings(d.name + "-" + d.version)
	}
	id.Version = d.sdistVersion
	return id.Findings(d.Name)
}

// layPlain checks a plain source archive, which pip can install even without a PKG-INFO. It returns a layout with only
// hazards if the archive omits a file that changes the installed code, and otherwise nil.
func layPlain(p ecosystem.Package, c ecosystem.Commit) *ecosystem.Layout {
	d := &distribution{Package: p, paths: p.Paths()}
	if !d.paths.has("pyproject.toml") && !d.paths.has("setup.py") {
		return nil
	}
	m := readManifest(c, c.Paths(), "")
	missing := slices.DeleteFunc(d.lacked(m), func(file string) bool { return !c.Exports(file) || m.guessed && ecosystem.IsAccessory(file) })
	hazards := append(d.omissions(m), ecosystem.Lacks(missing, "which pip would install")...)
	if len(hazards) == 0 {
		return nil
	}
	return &ecosystem.Layout{Hazards: hazards}
}

func verdict(o ecosystem.Outcome, format string, args ...any) ecosystem.Verdict {
	return ecosystem.Verdict{Outcome: o, Why: fmt.Sprintf(format, args...)}
}

// worse returns the verdict with the worse outcome, and a if they have the same.
func worse(a, b ecosystem.Verdict) ecosystem.Verdict {
	if b.Outcome > a.Outcome {
		return b
	}
	return a
}

func sameFile(a ecosystem.Files, inA string, b ecosystem.Files, inB string) bool {
	first, ok := a.Read(inA)
	if !ok {
		return false
	}
	second, ok := b.Read(inB)
	return ok && bytes.Equal(first, second)
}

// listing is a sorted list of paths.
type listing []string

func (l listing) has(file string) bool {
	_, found := slices.BinarySearch(l, file)
	return found
}

// withPrefix returns the paths that begin with a text.
func (l listing) withPrefix(prefix string) listing {
	from, _ := slices.BinarySearch(l, prefix)
	to, _ := slices.BinarySearch(l, prefix+"\xff")
	return l[from:to]
}

func (l listing) hasDir(dir string) bool { return len(l.withPrefix(dir+"/")) > 0 }

// clean joins paths. It returns "" for the top.
func clean(parts ...string) string {
	if joined := path.Join(parts...); joined != "." {
		return joined
	}
	return ""
}

// below returns the path of file relative to dir, which is "" for dir itself. ok is false if file is not in dir.
func below(file, dir string) (rest string, ok bool) {
	switch dir {
	case "":
		return file, true
	case file:
		return "", true
	}
	return strings.CutPrefix(file, dir+"/")
}

// set sorts a list and removes repeated entries.
func set(list []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}
