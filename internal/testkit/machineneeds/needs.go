// Package machineneeds lets a test say what it needs of the machine beyond Go, make and git. It tries each need, and skips
// the test where the machine refuses, as an ordinary container does. It never skips in silence: make test counts the
// skips, and in CI such a test fails.
package machineneeds

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gavel/internal/testkit/longtest"
)

// allVariable, if set to anything, makes a test fail where it would be skipped.
const allVariable = "GAVEL_TEST_NEEDS_ALL"

// Programs begins a test that runs these programs. Each is a name in PATH, or a path.
func Programs(tb testing.TB, programs ...string) {
	tb.Helper()
	longtest.Integration(tb)
	for _, program := range programs {
		_, err := exec.LookPath(program)
		skipUnless(tb, "the program "+filepath.Base(program), err)
	}
}

// has reports whether a trial has passed.
func has(tb testing.TB, need string, refused error) bool {
	tb.Helper()
	if refused != nil && os.Getenv(allVariable) != "" {
		tb.Fatalf("this test needs %s, and %s is set: %v", need, allVariable, refused)
	}
	return refused == nil
}

// skipUnless skips the test if a trial has failed. internal/tools/runtests counts the skips by this message.
func skipUnless(tb testing.TB, need string, refused error) {
	tb.Helper()
	if !has(tb, need, refused) {
		tb.Skipf("this test needs %s: %v", need, refused)
	}
}

// dependOnMachine keeps Go's test cache from answering for this package, because that cache cannot see the kernel. The
// cache compares the variables that a test has read, and internal/tools/runtests gives each run another PATH.
func dependOnMachine() { _ = os.Getenv("PATH") }
