// Package publictool is the old place of the test kit lab/kit/publictool. It holds wrappers of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/publictool.
package publictool

import (
	"testing"

	"gavel/internal/testkit/publictool"
)

// Path is where a program is that .ci/tools builds.
//
// Deprecated: use publictool.Path of gavel/lab/kit.
func Path(t *testing.T, name string) string {
	t.Helper()
	return publictool.Path(t, name)
}

// Offline runs a program in dir, without a network and with an empty home.
//
// Deprecated: use publictool.Offline of gavel/lab/kit.
func Offline(t *testing.T, dir, program string, args ...string) (output string, err error) {
	t.Helper()
	return publictool.Offline(t, dir, program, args...)
}
