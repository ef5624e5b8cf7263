package repocheck

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// public are the packages that other programs are meant to use, as docs/CONTRIBUTING.md lists
// them. The packages below them are not public by that.
var public = []string{
	"api/gavel/v1", "api", "api/client", "api/client/release", "api/refusal",
	"verify/attest", "verify/dossier", "verify/policy", "verify/audit",
}

const exceptionsFile = "internal/repocheck/exported.txt"

// Each exported name is promised for ever from the next release on. So only the public packages
// may get new ones; any other needs a line in exceptionsFile.
func TestNoNewExportedNames(t *testing.T) {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	listings, err := filepath.Glob("testdata/released/*-go.txt")
	if err != nil || len(listings) == 0 {
		t.Fatal("no listings of releases", err)
	}
	var released []string
	for _, listing := range listings {
		released = append(released, linesOf(t, listing)...)
	}
	for _, finding := range exportFindings(released, p.goAPI(false), linesOf(t, exceptionsFile)) {
		t.Error(finding)
	}
	contributing := strings.Join(linesOf(t, "docs/CONTRIBUTING.md"), "\n")
	for _, dir := range public {
		if p.units["gavel/"+dir] == nil || !strings.Contains(contributing, "`"+dir+"`") {
			t.Errorf("the public package %s does not exist, or docs/CONTRIBUTING.md does not name it", dir)
		}
	}
}

func linesOf(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// declared matches a line of a listing: the package, and then a type and its method, or a name and,
// if that is a type, perhaps its member.
var declared = regexp.MustCompile(`^gavel/(\S+), (?:method \(\*?(\w+)\) (\w+)|\w+ (\w+)(?:(?:\[.*\])? (?:struct|interface), (?:promoted )?(\w+))?)`)

// namesIn returns the names that a listing has outside the public packages, as "dir Name" and "dir Type.Member".
func namesIn(listing []string) map[string]bool {
	names := map[string]bool{}
	for _, line := range listing {
		if m := declared.FindStringSubmatch(line); !slices.Contains(public, m[1]) {
			names[m[1]+" "+strings.TrimSuffix(m[2]+m[4]+"."+m[3]+m[5], ".")] = true
		}
	}
	return names
}

// exportFindings compares today's listing with those of the releases and with the lines of
// exceptionsFile. The line of a new type covers its fields and methods.
func exportFindings(released, today, exceptions []string) (findings []string) {
	old, unlisted := namesIn(released), map[string]bool{}
	for name := range namesIn(today) {
		if owner, _, member := strings.Cut(name, "."); !old[name] && (!member || old[owner]) {
			unlisted[name] = true
		}
	}
	reason := false
	for i, line := range exceptions {
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
			reason = line != ""
		case !unlisted[line]:
			findings = append(findings, fmt.Sprintf("%s:%d: %q is gone, released, public or listed twice; delete the line", exceptionsFile, i+1, line))
		case !reason:
			findings = append(findings, fmt.Sprintf("%s:%d: %q has no reason; begin its group with a comment", exceptionsFile, i+1, line))
		}
		delete(unlisted, line)
	}
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		findings = append(findings, fmt.Sprintf("%q is a new exported name outside the public packages. Unexport it or move it below internal/. If neither works, add it to %s with the reason", name, exceptionsFile))
	}
	return findings
}

func TestNewExportedNamesAreFound(t *testing.T) {
	released := sketch(t, map[string]string{"old": beforeMove}).goAPI(false)
	for _, c := range []struct{ dir, from, to, exceptions, want string }{
		{"old", "", "", "", ""},
		{"old", "", "func private() {}", "", ""},
		{"api", "", "func More() {}", "", ""},
		{"internal", "", "func More() {}", "", ""},
		{"main", "", "func More() {}", "", ""},
		{"other", "", "", "", `"other New" is a new`},
		{"old", "", "func More() {}", "", `"old More" is a new`},
		{"old", "", "const More = 1", "", `"old More" is a new`},
		{"old", "", "type More = T", "", `"old More" is a new`},
		{"old", "", "func (*T) More() {}", "", `"old T.More" is a new`},
		{"old", "Keys []K", "Keys []K; More K", "", `"old Chain.More" is a new`},
		{"old", "Get(", "More(); Get(", "", `"old Store.More" is a new`},
		{"old", "", "type More struct{ A int }", "# Why.\nold More", ""},
		{"old", "", "func More() {}", "# Why.\n\nold More", "has no reason"},
		{"old", "", "func More() {}", "# Why.\nold More\nold More", `:3: "old More" is gone`},
		{"old", "", "", "# Why.\nold More", `"old More" is gone`},
		{"old", "", "", "# Why.\nold New", `"old New" is gone, released`},
	} {
		today := sketch(t, map[string]string{c.dir: strings.Replace(beforeMove, c.from, c.to, 1)}).goAPI(false)
		found := strings.Join(exportFindings(released, today, strings.Split(c.exceptions, "\n")), "\n")
		if (found == "") != (c.want == "") || !strings.Contains(found, c.want) {
			t.Errorf("%+v: found %q", c, found)
		}
	}
}
