package repocheck

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Clients have no store, and its engine would add to their size and to the time that compiles them.
func TestClientsLinkNoEngine(t *testing.T) {
	for system, client := range map[string]string{"darwin": "./cmd/gavel", "windows": "./cmd/gavel", "linux": "./api/client"} {
		list := exec.Command("go", "list", "-deps", client)
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0"), os.Stderr
		out, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(out), "cockroachdb/pebble") {
			t.Errorf("%s links Pebble on %s; give the file that imports internal/store/kv the build constraint linux", client, system)
		}
	}
}

// The coordinator once imported the client for some wording, and so depended on the fetchers of all package managers.
func TestCoordinatorLinksNoPackageManager(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "./coordinator")
	list.Env, list.Stderr = append(os.Environ(), "GOOS=linux"), os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for pkg := range strings.FieldsSeq(string(out)) {
		if underAny(pkg, []string{"gavel/api/client", "gavel/internal/deps"}) {
			t.Errorf("the coordinator links %s; move what it needs from there to internal/protocol or internal/display", pkg)
		}
	}
}
