// Package containertest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/containertest.
package containertest

import (
	"testing"

	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

func Busybox(tb testing.TB, more ...sandboxtest.Entry) sandbox.Image {
	return containertest.Busybox(tb, more...)
}

func Hostile(tb testing.TB) sandbox.Image { return containertest.Hostile(tb) }

func Symlink(name, target string) sandboxtest.Entry { return containertest.Symlink(name, target) }

func UseVersionOne() error { return containertest.UseVersionOne() }
