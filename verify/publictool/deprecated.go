// Package publictool is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/publictool.
package publictool

import (
	"testing"

	"gavel/internal/testkit/publictool"
)

func Offline(t *testing.T, dir, program string, args ...string) (output string, err error) {
	return publictool.Offline(t, dir, program, args...)
}

func Path(t *testing.T, name string) string { return publictool.Path(t, name) }
