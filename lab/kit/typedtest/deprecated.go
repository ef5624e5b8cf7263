// Package typedtest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/typedtest.
package typedtest

import (
	"testing"

	"gavel/internal/testkit/typedtest"
)

type Way = typedtest.Way

func Hold[T any](t *testing.T, ways []Way, read func(raw []byte) (T, error)) {
	typedtest.Hold(t, ways, read)
}

func JSONWays(text string) []Way { return typedtest.JSONWays(text) }

func Ways(text string) []Way { return typedtest.Ways(text) }
