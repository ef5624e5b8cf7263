package project

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Test is how a project's tests are run, with the variables, locks and tools of its build.
type Test struct {
	Command []string `json:"command"`           // builds what the tests need, and runs them
	Reports []string `json:"reports,omitempty"` // JUnit files that Command writes
}

// shellTest returns a test of steps for a shell.
func shellTest(steps []string, last string, reports ...string) *Test {
	return &Test{Command: []string{"sh", "-c", strings.Join(append(slices.Clone(steps), last), " && ")}, Reports: reports}
}

// test runs the tests of all modules, if a package has any.
func (g *goProject) test() *Test {
	if !slices.ContainsFunc(g.packages, func(p goPackage) bool { return p.tested }) {
		return nil
	}
	command := []string{"go", "test"}
	for _, dir := range sortedKeys(g.modules) {
		command = append(command, "./"+path.Join(dir, "..."))
	}
	return &Test{Command: command}
}

// test runs the target test or check. It follows the steps of the build, because few Makefiles say what their tests need.
func (m *makefile) test(steps ...string) *Test {
	for _, target := range []string{"test", "check"} {
		if r := m.rules[target]; r != nil && (slices.Contains(m.phony, target) || !m.isMade(target, r)) {
			return shellTest(steps, "make "+target)
		}
	}
	return nil
}

var automakeTests = regexp.MustCompile(`(?m)^(?:TESTS\s*\+?=|check-local\s*:)`)

// hasAutomakeTests reports whether make check runs anything.
func (t *tree) hasAutomakeTests() (found bool) {
	t.walk(".", func(dir string, _ []fs.DirEntry) bool {
		name := path.Join(dir, "Makefile.am")
		found = found || automakeTests.MatchString(t.text(name))
		return !found && t.isFile(name)
	})
	return found
}
