// Package containertest is the old place of the test kit lab/kit/containertest. It holds wrappers of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/containertest.
package containertest

import (
	"testing"

	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// Busybox returns an image with this machine's static busybox and the entries in more.
//
// Deprecated: use containertest.Busybox of gavel/lab/kit.
func Busybox(tb testing.TB, more ...sandboxtest.Entry) sandbox.Image {
	return containertest.Busybox(tb, more...)
}

// Hostile returns a Busybox image that has obstacles in the places where a runner mounts.
//
// Deprecated: use containertest.Hostile of gavel/lab/kit.
func Hostile(tb testing.TB) sandbox.Image { return containertest.Hostile(tb) }

// Symlink is a link of an image.
// Symlink returns an entry for a symlink.
// Deprecated: use containertest.Symlink of gavel/lab/kit.
func Symlink(name, target string) sandboxtest.Entry { return containertest.Symlink(name, target) }

// UseVersionOne mounts the remaining controllers of cgroup version 2 as hierarchies of
// version 1.
//
// Deprecated: use containertest.UseVersionOne of gavel/lab/kit.
func UseVersionOne() error { return containertest.UseVersionOne() }
