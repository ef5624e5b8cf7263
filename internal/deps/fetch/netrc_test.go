package fetch

import (
	"path/filepath"
	"testing"

	"gavel/internal/testkit/files"
)

// The go command finds a proxy in .netrc by its port and path.
func TestNetrcWithPortAndPath(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"netrc": "machine a.example:8443 login ada password port\nmachine a.example:8443/go login ada password path\n"})
	t.Setenv("NETRC", filepath.Join(dir, "netrc"))
	for address, password := range map[string]string{"https://a.example:8443/other": "port", "https://a.example:8443/go/own": "path"} {
		if got, want := NetrcOfHost(address).Get("Authorization"), Basic("ada", password).Get("Authorization"); got != want {
			t.Errorf("%s gets %q, want %q", address, got, want)
		}
	}
	if got := NetrcOfHost("https://a.example:9443/go"); got != nil {
		t.Errorf("another port gets %q", got)
	}
}
