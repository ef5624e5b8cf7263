package window

import (
	"os"
	"strings"
	"testing"
)

// The documented policy is the one that is tested with cosign (verify/attest).
func TestThePageHasTheDocumentedPolicy(t *testing.T) {
	doc, err := os.ReadFile("../../docs/reference/ATTESTATIONS.md")
	if err != nil || !strings.Contains(string(doc), "jq -e '"+cosignPolicy+"'") {
		t.Errorf("docs/reference/ATTESTATIONS.md has another policy (%v)", err)
	}
}
