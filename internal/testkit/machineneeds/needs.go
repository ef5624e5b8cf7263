// Package machineneeds lets a test say what it needs of the machine beyond Go, make and git. It tries each need, and skips
// the test where the machine refuses, as an ordinary container does. It never skips in silence: make test counts the
// skips, and in CI such a test fails.
package machineneeds

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

const (
	// allVariable, if set to anything, makes a test fail where it would be skipped.
	allVariable = "GAVEL_TEST_NEEDS_ALL"
	// listVariable names a file that gets a line for each skipped test: what it needs, a tab, its program and its name.
	listVariable = "GAVEL_TEST_SKIPPED"
)

// has reports whether a trial has passed.
func has(tb testing.TB, need string, refused error) bool {
	tb.Helper()
	if refused != nil && os.Getenv(allVariable) != "" {
		tb.Fatalf("this test needs %s, and %s is set: %v", need, allVariable, refused)
	}
	return refused == nil
}

func skipUnless(tb testing.TB, need string, refused error) {
	tb.Helper()
	if has(tb, need, refused) {
		return
	}
	if list := os.Getenv(listVariable); list != "" {
		if err := appendLine(list, need+"\t"+filepath.Base(os.Args[0])+" "+tb.Name()); err != nil {
			tb.Fatalf("counting a skipped test: %v", err)
		}
	}
	tb.Skipf("this test needs %s: %v", need, refused)
}

// appendLine writes once, so the lines of several processes do not mix.
func appendLine(name, line string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, line)
	return err
}
