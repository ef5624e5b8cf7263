// Package npm determines how a published npm package relates to a commit. It reimplements the changes that npm, yarn
// and pnpm make to a package.json, and runs nothing.
package npm

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// manifestFile is the name of a package's manifest. packedTop is the top folder into which npm, yarn and pnpm put a
// package's files.
const manifestFile, packedTop = "package.json", "package"

type table = ecosystem.Table

func readManifest(files ecosystem.Files, name string) (table, error) {
	text, ok := files.Read(name)
	if !ok {
		return nil, errors.New("the file is a link or too large")
	}
	return ecosystem.DecodeJSON(text, "exports", "imports", "typesVersions") // the first condition that fits counts
}

// Lay returns the layout of an npm package, or nil for another kind of package.
//
// npm installs any tar with a package.json, whatever its top folder is called. So Lay also treats a source tarball as
// an npm package if it omits a file that changes which code require loads.
func Lay(pkg ecosystem.Package, commit ecosystem.Commit) *ecosystem.Layout {
	shipped := ecosystem.Paths(pkg.Paths())
	isTgz := strings.HasSuffix(pkg.Name, ".tgz")
	isWhole := !slices.ContainsFunc(commit.Paths(), func(name string) bool { return !shipped.Has(name) })
	switch {
	case pkg.Zip:
		return nil
	case pkg.Top == "" && isTgz && !isWhole:
		return withoutTop(shipped)
	case pkg.Top == "" || !shipped.Has(manifestFile):
		return nil
	case pkg.Top == packedTop:
		return lay(pkg, commit)
	}
	theirs, _ := pkg.Read(manifestFile) // lay reports a file that cannot be read
	ours, atTop := commit.Read(manifestFile)
	if !atTop || !bytes.Equal(theirs, ours) {
		if isTgz {
			return lay(pkg, commit)
		}
		return nil // the comparison with the commit's top names the file
	}
	published, _ := readManifest(pkg, manifestFile) // without it, main is unknown
	hazards := omissions(published, installed(pkg), commit.Paths())
	if isTgz {
		hazards = slices.Concat(hazards, implicitHazards(published, shipped), missingFiles(pkg, commit, ""))
	}
	if isWhole || len(hazards) == 0 {
		return nil
	}
	return lay(pkg, commit)
}

// withoutTop checks a tar whose files do not all lie in one top folder. If npm could install that tar, it returns a
// layout that reports the problem, and otherwise nil. npm strips the first folder from each path, so it would merge the
// top folders into one.
func withoutTop(shipped ecosystem.Paths) *ecosystem.Layout {
	for _, name := range shipped {
		if top, rest, _ := strings.Cut(name, "/"); rest == manifestFile && (top == packedTop || !shipped.Has(manifestFile)) {
			outcome := ecosystem.Unread // it may be a source tarball
			if top == packedTop {
				outcome = ecosystem.Contradicts
			}
			finding := ecosystem.Judge(outcome, "it has %q but not one top folder, and npm would merge its top folders", name)
			return &ecosystem.Layout{Kind: "npm package", Findings: []ecosystem.Verdict{finding}}
		}
	}
	return nil
}

func lay(pkg ecosystem.Package, commit ecosystem.Commit) *ecosystem.Layout {
	l := &ecosystem.Layout{Kind: "npm package", Metadata: map[string]ecosystem.Verdict{}, IgnoresModes: pkg.Top == packedTop}
	published, err := readManifest(pkg, manifestFile)
	if err != nil {
		l.Metadata[manifestFile] = ecosystem.Judge(ecosystem.Contradicts, "it cannot be read: %q", err)
		return l
	}
	w := readWorkspace(commit)
	name := ecosystem.Text(published["name"])
	chosen, findings, ok := ecosystem.Choose(w.byName[name], name, ecosystem.Text(published["version"]))
	l.Findings = findings
	if !ok {
		return l
	}
	l.Root = ecosystem.Dir(chosen.Path)
	l.Findings = append(l.Findings, ecosystem.Identity{Name: name, Version: ecosystem.Text(published["version"]), Root: l.Root}.Findings(pkg.Name)...)
	l.Metadata[manifestFile] = w.judge(published, chosen.Path)
	shipped, committed := ecosystem.Paths(pkg.Paths()), ecosystem.Below(commit.Paths(), l.Root)
	l.Hazards = slices.Concat(implicitHazards(published, shipped), omissions(published, installed(pkg), committed), missingFiles(pkg, commit, l.Root))
	l.Source = func(member string) string {
		// pnpm gives a member of a workspace the licence at the top, if it has none.
		if l.Root == "" || isLicence(member) && !slices.ContainsFunc(committed, isLicence) {
			return member
		}
		return l.Root + "/" + member
	}
	for _, script := range installScripts {
		if command := ecosystem.Text(ecosystem.Sub(published, "scripts")[script]); command != "" {
			l.Notes = append(l.Notes, "npm runs its "+script+" script when it installs the package")
		}
	}
	return l
}

func isLicence(name string) bool {
	return slices.Contains([]string{"LICENSE", "LICENCE"}, strings.TrimSuffix(strings.TrimSuffix(name, ".md"), ".txt"))
}
