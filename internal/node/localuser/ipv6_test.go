//go:build linux

package localuser

import (
	"testing"

	"gavel/internal/testkit/longtest"
)

// These need a kernel with IPv6.
func TestSocketsOfIPv6(t *testing.T) {
	longtest.Slow(t)
	t.Run("plain", func(t *testing.T) { onlyWhileOpen(t, "[::1]:0", "::1", true) })
	t.Run("mapped client", func(t *testing.T) { onlyWhileOpen(t, "127.0.0.1:0", "127.0.0.1", true) })
	t.Run("mapped server", func(t *testing.T) { onlyWhileOpen(t, ":0", "127.0.0.1", false) })
}
