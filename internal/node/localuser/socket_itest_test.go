//go:build itest

package localuser

import "testing"

// These need a kernel with IPv6.
func TestSocketsOfIPv6(t *testing.T) {
	t.Run("plain", func(t *testing.T) { onlyWhileOpen(t, "[::1]:0", "::1", true) })
	t.Run("mapped client", func(t *testing.T) { onlyWhileOpen(t, "127.0.0.1:0", "127.0.0.1", true) })
	t.Run("mapped server", func(t *testing.T) { onlyWhileOpen(t, ":0", "127.0.0.1", false) })
}
