//go:build linux

package sandboxview

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The table of allowed differences.
const (
	threats = "docs/spec/THREATS.md"
	heading = "\n## What differs between sandboxes\n"
)

// Each row of the table names where its facts differ.
const (
	anyRun      = "any two runs"
	machines    = "machines"
	noRoot      = "without root"
	ownTools    = "`host` without root"
	lowLimit    = "low hard limits"
	onDisk      = "no disk"
	oldKernel   = "before Linux 6.6"
	docker      = "docker"
	dockerAlone = "docker with one user"
	oci         = "oci"
	containers  = "two containers"
)

// allowance is one name of facts in the table, with its row's first column.
type allowance struct {
	text  string
	names *regexp.Regexp
	where []string
}

type table []allowance

// patterns turns the table's *, [0-9] and {a,b} into a regular expression.
var patterns = strings.NewReplacer("*", ".*", ".", `\.`, "{", "(", "}", ")", ",", "|")

func readTable(t *testing.T) (rows table) {
	t.Helper()
	_, section, found := strings.Cut(string(must(os.ReadFile(repository+"/"+threats))), heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		cells := strings.Split(line, "|")
		if len(cells) != 5 || !strings.Contains(cells[2], "`") {
			continue
		}
		where := strings.Split(strings.TrimSpace(cells[1]), ", ")
		for _, w := range where {
			if !slices.Contains([]string{anyRun, machines, noRoot, ownTools, lowLimit, onDisk, oldKernel, docker, dockerAlone, oci, containers}, w) || strings.TrimSpace(cells[3]) == "" {
				t.Errorf("%s: this row has no reason, or no test compares %q:\n%s", threats, w, line)
			}
		}
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cells[2], -1) {
			rows = append(rows, allowance{m[1], regexp.MustCompile("^" + patterns.Replace(m[1]) + "$"), where})
		}
	}
	if !found || len(rows) == 0 {
		t.Fatalf("%s has no table below %q", threats, heading)
	}
	return rows
}

// allows reports whether the table lets a fact differ between any two runs, or in one of the given places.
func (rows table) allows(fact string, where ...string) bool {
	return slices.ContainsFunc(rows, func(a allowance) bool {
		return a.names.MatchString(fact) && slices.ContainsFunc(a.where, func(w string) bool { return w == anyRun || slices.Contains(where, w) })
	})
}

// differing returns the sorted names of the facts that differ or that only one view has.
func differing(a, b view) []string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(name string) bool {
		x, inA := a[name]
		y, inB := b[name]
		return inA == inB && x == y
	})
}

// compare fails for each difference that the table does not allow.
func (rows table) compare(t *testing.T, what string, want, got view, where ...string) {
	t.Helper()
	for _, name := range differing(want, got) {
		if !rows.allows(name, where...) {
			t.Errorf("%s: %q is %q, want %q. Remove the difference, or give its reason in %s", what, name, got[name], want[name], threats)
		}
	}
}
