// Package gomodule determines how the zip of a Go module relates to a commit. The go command's own rules say which files such a
// zip has. The package only reads text, and runs nothing.
package gomodule

import (
	"bytes"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"gavel/internal/published/ecosystem"
)

// Kind is the ecosystem.Layout.Kind of a module's zip.
const Kind = "Go module"

const manifestFile, licenceFile = "go.mod", "LICENSE"

// Top returns the folder MODULE@VERSION with which a member's path begins, or "" if it has none.
func Top(member string) string {
	name, rest, _ := strings.Cut(member, "@")
	version, _, inFolder := strings.Cut(rest, "/")
	if !inFolder || module.Check(name, version) != nil {
		return ""
	}
	return name + "@" + version
}

// Lay returns the layout of a module's zip, or nil for another package.
func Lay(pkg ecosystem.Package, commit ecosystem.Commit) *ecosystem.Layout {
	if !pkg.Zip || pkg.Top == "" || Top(pkg.Top+"/") != pkg.Top {
		return nil
	}
	name, version, _ := strings.Cut(pkg.Top, "@")
	l := &ecosystem.Layout{Kind: Kind, IgnoresModes: true}
	l.Notes = []string{"it is the module " + name + " in version " + version + ". The version was not compared with the tag"}
	l.Root, l.Findings = findRoot(commit, name)
	l.Findings = append(l.Findings, nameFindings(pkg.Name, ecosystem.Identity{Name: name, Version: version, Root: l.Root})...)
	packed := packedFiles(commit, l.Root)
	inheritsLicence := l.Root != "" && !packed.Has(licenceFile) // go then adds the one at the top
	l.Source = func(member string) string {
		if member == licenceFile && inheritsLicence {
			return licenceFile
		}
		return path.Join(l.Root, member)
	}
	if inheritsLicence && ecosystem.Paths(commit.Paths()).Has(licenceFile) {
		packed = slices.Sorted(slices.Values(append(packed, licenceFile)))
	}
	shipped := ecosystem.Paths(pkg.Paths())
	l.Findings = append(l.Findings, ecosystem.Lacks(slices.DeleteFunc(slices.Clone(packed), shipped.Has), "which go puts into the module")...)
	leftOut := func(file string) bool { return !packed.Has(file) && commit.Reaches(l.Source(file)) } // any other new file remains
	if at := slices.IndexFunc(shipped, leftOut); at >= 0 {
		l.Findings = append(l.Findings, ecosystem.Judge(ecosystem.Unread, "it has %.200q, which go leaves out of the module", shipped[at]))
	}
	return l
}

// nameFindings returns the reasons why a module cannot pass under a file's name. A proxy calls the file VERSION.zip, and a user may
// name it after the module's last path element.
func nameFindings(fileName string, id ecosystem.Identity) []ecosystem.Verdict {
	if named := strings.TrimSuffix(fileName, ".zip"); module.CanonicalVersion(named) == named {
		fileName = id.Name + "-" + named
	} else {
		unversioned, _, _ := module.SplitPathVersion(id.Name)
		id.Name = path.Base(unversioned)
	}
	id.Version = strings.TrimPrefix(id.Version, "v")
	return id.Findings(fileName)
}

// findRoot returns the directory of the commit whose go.mod names a module. A commit without that file at its top is one module.
func findRoot(commit ecosystem.Commit, name string) (root string, findings []ecosystem.Verdict) {
	var roots []string
	for _, file := range ecosystem.Named(commit, manifestFile) {
		if text, _ := commit.Read(file); modfile.ModulePath(text) == name { // a file that cannot be read names no module
			roots = append(roots, ecosystem.Dir(file))
		}
	}
	// go looks for a module in the directory with which its path ends, with or without a major version such as /v2.
	unversioned, _, _ := module.SplitPathVersion(name)
	roots = slices.DeleteFunc(roots, func(dir string) bool {
		return dir != "" && !strings.HasSuffix(name, "/"+dir) && !strings.HasSuffix(unversioned, "/"+dir)
	})
	switch {
	case len(roots) > 1:
		return roots[0], []ecosystem.Verdict{ecosystem.Judge(ecosystem.Unread, "the commit has the module %.200q in several directories: %q", name, roots)}
	case len(roots) == 1:
		return roots[0], nil
	case ecosystem.Paths(commit.Paths()).Has(manifestFile):
		return "", []ecosystem.Verdict{ecosystem.Judge(ecosystem.Unread, "no go.mod of the commit has the module %.200q", name)}
	}
	return "", nil
}

// packedFiles returns the paths below root of the files that go puts into the module's zip. It ignores export-ignore.
func packedFiles(commit ecosystem.Commit, root string) ecosystem.Paths {
	var files []zip.File
	for _, name := range ecosystem.Below(commit.Paths(), root) {
		if commit.InSubmodule == nil || !commit.InSubmodule(path.Join(root, name)) {
			files = append(files, committedFile{commit, root, name})
		}
	}
	checked, _ := zip.CheckFiles(files) // the error only repeats the invalid files, which no zip can have
	return slices.Sorted(slices.Values(checked.Valid))
}

// committedFile is a file or a link of the commit. It implements zip.File, and fs.FileInfo as far as package zip needs that.
type committedFile struct {
	commit     ecosystem.Commit
	root, name string
}

func (f committedFile) Path() string                { return f.name }
func (f committedFile) Lstat() (fs.FileInfo, error) { return f, nil }

func (f committedFile) Open() (io.ReadCloser, error) {
	text, _ := f.commit.Read(path.Join(f.root, f.name)) // package zip reads only go.mod, for its version of Go
	return io.NopCloser(bytes.NewReader(text)), nil
}

func (f committedFile) Mode() fs.FileMode {
	if f.commit.Links[path.Join(f.root, f.name)] {
		return fs.ModeSymlink
	}
	return 0
}

func (f committedFile) Name() string       { return path.Base(f.name) }
func (f committedFile) Size() int64        { return 0 }
func (f committedFile) ModTime() time.Time { return time.Time{} }
func (f committedFile) IsDir() bool        { return false }
func (f committedFile) Sys() any           { return nil }
