// Package ports is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/ports.
package ports

import (
	"testing"

	"gavel/internal/testkit/ports"
)

func Apart(t testing.TB, n int) (addresses []string) { return ports.Apart(t, n) }

func Free(t *testing.T, n int) string { return ports.Free(t, n) }
