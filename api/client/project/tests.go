package project

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Test describes how a project's tests are run. They use the environment variables, lock files and tools of the
// project's build.
type Test struct {
	Command []string `json:"command"`           // builds what the tests need, and runs them
	Reports []string `json:"reports,omitempty"` // JUnit files that Command writes
}

// shellTest returns a Test that runs the steps and then `last` in a shell.
func shellTest(steps []string, last string, reports ...string) *Test {
	return &Test{Command: []string{"sh", "-c", strings.Join(append(slices.Clone(steps), last), " && ")}, Reports: reports}
}

// test returns a Test that runs go test in all modules, or nil if no package has tests.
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

// test returns a Test that runs make test or make check, or nil if there is no such target. The Test runs the build's
// steps first, because few Makefiles declare what their tests need.
func (m *makefile) test(steps ...string) *Test {
	for _, target := range []string{"test", "check"} {
		if r := m.rules[target]; r != nil && (slices.Contains(m.phony, target) || !m.isFileTarget(target, r)) {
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
