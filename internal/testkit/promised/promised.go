// Package promised is a kit for the tests that hold gavel to what its releases offered. It has
// the table of releases, and reads and writes their listings in testdata/released. It never
// decides whether a line of a listing still holds.
package promised

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// releases are the commits whose offers every later one keeps.
var releases = []string{"4ff4668", "c4bcb39", "beabdd49", "0b7fcf57", "1997cb3f", "0472053b", "818b05d0"}

// Last returns the commit of the newest release.
func Last() string { return releases[len(releases)-1] }

var listAs = flag.String("list-as", "", "write the listings of this checkout as testdata/released/`NAME`-*.txt, and compare nothing")

// Hold calls check with each release's listing of one kind, such as "go". root is the way from
// the test's package to the repository's root. With the flag -list-as, Hold instead writes the
// lines that list returns: see docs/CONTRIBUTING.md.
func Hold(t *testing.T, root, kind string, list func() []string, check func(t *testing.T, release string, lines []string)) {
	t.Helper()
	HoldSince(t, root, kind, releases[0], list, check)
}

// HoldSince is Hold for a kind of listing that began with the release first.
func HoldSince(t *testing.T, root, kind, first string, list func() []string, check func(t *testing.T, release string, lines []string)) {
	t.Helper()
	listed := releases[slices.Index(releases, first):]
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
		t.Errorf("the listings are %v (%v), but the releases in internal/testkit/promised are %v", found, err, listed)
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

// Lines is Hold for a listing whose lines must all be among today's, or among those that were changed on purpose.
func Lines(t *testing.T, root, kind string, today []string, changed ...string) {
	t.Helper()
	has := map[string]bool{}
	for _, line := range slices.Concat(today, changed) {
		has[line] = true
	}
	Hold(t, root, kind, func() []string { return today }, func(t *testing.T, release string, lines []string) {
		for _, line := range lines {
			if !has[line] {
				t.Errorf("%s had this, and it is missing or changed: %s", release, line)
			}
		}
	})
}
