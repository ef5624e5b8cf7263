// Package compat is a kit for the tests that hold gavel to what its releases offered. It has
// the table of releases, reads and writes their listings in testdata/released, and knows which
// breaks the changelog announces. It never decides whether a line of a listing still holds.
package compat

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Releases are the commits of all releases, the oldest first: 0.1, 0.2 and so on. internal/tools/scripts/machines reads this line.
var Releases = []string{"4ff4668", "c4bcb39", "beabdd49", "0b7fcf57", "1997cb3f", "0472053b", "818b05d0", "ef2a0a81", "b4727526"}

// Last returns the commit of the newest release.
func Last() string { return Releases[len(Releases)-1] }

var listAs = flag.String("list-as", "", "write the listings of this checkout as testdata/released/`NAME`-*.txt, and compare nothing")

// Hold calls check with the last release's listing of one kind, such as "go". root is the way from
// the test's package to the repository's root. With the flag -list-as, Hold instead writes the
// lines that list returns: see docs/CONTRIBUTING.md.
func Hold(t *testing.T, root, kind string, list func() []string, check func(t *testing.T, release string, lines []string)) {
	t.Helper()
	HoldSince(t, root, kind, Last(), list, check)
}

// HoldSince is Hold for the listings of the release first, and of all later releases.
func HoldSince(t *testing.T, root, kind, first string, list func() []string, check func(t *testing.T, release string, lines []string)) {
	t.Helper()
	listed := Releases[slices.Index(Releases, first):]
	path := func(release string) string {
		return filepath.Join(root, "testdata", "released", release+"-"+kind+".txt")
	}
	if *listAs != "" {
		if err := os.WriteFile(path(*listAs), []byte(strings.Join(list(), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if found, err := filepath.Glob(path("*")); err != nil || len(found) != len(listed) {
		t.Errorf("the listings are %v (%v), but only the releases %v need one", found, err, listed)
	}
	for _, release := range listed {
		t.Run(release, func(t *testing.T) {
			text, err := os.ReadFile(path(release))
			if err != nil {
				t.Fatal(err)
			}
			check(t, release, strings.Split(strings.TrimSpace(string(text)), "\n"))
		})
	}
}

// Lines is Hold for a listing whose lines must all be among today's. name returns what the changelog calls a line.
func Lines(t *testing.T, root, kind string, today []string, name func(line string) string) {
	t.Helper()
	Hold(t, root, kind, func() []string { return today }, func(t *testing.T, release string, lines []string) {
		var breaks []Break
		for _, line := range lines {
			if !slices.Contains(today, line) {
				breaks = append(breaks, Break{name(line), fmt.Sprintf("%s had this, and it is missing or changed: %s", release, line)})
			}
		}
		Announced(t, root, breaks)
	})
}

// Break is a line of the last release's listing that does not hold today.
type Break struct {
	Name string // what the changelog calls it, such as "gavel verify --online"
	Text string // what became of it
}

const changelog = "docs/CHANGELOG.md"

// Announced fails the test for each break that the changelog does not announce.
func Announced(t *testing.T, root string, breaks []Break) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, changelog))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	for _, b := range breaks {
		if !announces(string(text), b.Name) {
			t.Errorf("%s\n\tIf users gain by this break, write \"Removed `%s`\" or \"Changed `%[2]s`\" into %s, with the upgrade step.", b.Text, b.Name, changelog)
		}
	}
}

// announces reports whether a changelog announces a break above the section of the last release.
// The removal of a command or a type covers its flags or members.
func announces(text, name string) bool {
	unreleased, _, _ := strings.Cut(text, fmt.Sprintf("\n## 0.%d\n", len(Releases)))
	if strings.Contains(unreleased, "Changed `"+name+"`") {
		return true
	}
	for end := len(name); end > 0; end = strings.LastIndexAny(name[:end], " .") {
		if strings.Contains(unreleased, "Removed `"+name[:end]+"`") {
			return true
		}
	}
	return false
}
