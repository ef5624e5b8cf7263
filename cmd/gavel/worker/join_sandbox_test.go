//go:build linux

package worker

import (
	"fmt"
	"strings"
	"testing"
)

func TestSandboxIsCheckedBeforeTheInvitationIsUsed(t *testing.T) {
	for _, c := range []struct {
		sandbox string
		uid     int
		says    string
	}{
		{"", 1000, "<nil>"}, {"native", 1000, "<nil>"}, {"docker", 0, "<nil>"}, {"oci", 0, "<nil>"},
		{"docker", 1000, "needs root"}, {"oci", 1000, "needs root"}, {"dokcer", 0, "want one of"}, {"process", 0, "want one of"},
	} {
		n := newcomer{sandbox: c.sandbox}
		if err := n.checkSandbox(c.uid); !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
