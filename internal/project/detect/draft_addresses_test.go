package detect

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// An image that was added without docker:// got no address, so nobody else could rebuild its releases.
func TestOnlyAnImageOfARegistryHasAnAddress(t *testing.T) {
	manifest := "sha256:" + strings.Repeat("a", 64)
	for source, has := range map[string]bool{
		"docker://registry.example/tools:1": true, "docker://registry.example/tools": true, "registry.example/tools:1": true,
		"tools.tar": false, "images/tools": false, "dir:tools": false, "oci:tools": false, "debootstrap:bookworm": false, "": false,
	} {
		got := ImageAddresses(&gavelv1.Image{Source: source, Manifests: []string{manifest}})
		if has != (len(got) == 1) || has && !strings.HasSuffix(got[0], "@"+manifest) {
			t.Errorf("%q has the addresses %q", source, got)
		}
	}
}
