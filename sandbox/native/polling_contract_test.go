//go:build linux

package native

import (
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// The contract must also hold if memory is polled.
func TestContractWithoutCgroups(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	sandboxtest.Contract(t, sandboxtest.Config{
		New:             func(t testing.TB) sandbox.Runner { return withoutCgroups(t, Config{ScratchDir: t.TempDir()}) },
		Root:            sandbox.HostRoot,
		PathTail:        findGoroot().pathTail(),
		ForeignRoot:     "sha256:" + strings.Repeat("0", 64),
		ForeignRootSays: "start the worker with an image directory, or with --sandbox docker",
		Leftovers:       func(t testing.TB) []string { return nil },
	})
}
