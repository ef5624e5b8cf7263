package webui

import (
	"os"
	"strings"
	"testing"
)

// The documented policy is the one that is tested with cosign (verify/attest).
func TestThePageHasTheDocumentedPolicy(t *testing.T) {
	doc, err := os.ReadFile("../../docs/spec/ATTESTATIONS.md")
	if err != nil || !strings.Contains(string(doc), "jq -e '"+cosignPolicy+"'") {
		t.Errorf("docs/spec/ATTESTATIONS.md has another policy (%v)", err)
	}
}
