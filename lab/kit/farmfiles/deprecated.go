// Package farmfiles is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/farmfiles.
package farmfiles

import (
	"testing"

	"gavel/api/client/farmdir"
	"gavel/internal/testkit/farmfiles"
)

func New(t testing.TB, dir string) farmdir.Dir { return farmfiles.New(t, dir) }
