//go:build linux

package detect

import (
	"os/exec"
	"testing"
)

// In "cd web && A; B", sh -e went on with B after cd had failed.
func TestAPartsJobStopsIfItsPreparationFails(t *testing.T) {
	for _, p := range []*Project{{Dir: "missing"}, {Dir: ".", copies: []string{"false"}}} {
		for _, script := range []string{"echo ran", "true && echo ran", "true; echo ran", "false || echo ran", "true\necho ran"} {
			command := p.commandFromTop([]string{"sh", "-ec", script})
			c := exec.Command(command[0], command[1:]...)
			c.Dir = t.TempDir()
			if out, err := c.Output(); err == nil || len(out) > 0 {
				t.Errorf("%q prints %q and ends with %v, want only a failure", command, out, err)
			}
		}
	}
}
