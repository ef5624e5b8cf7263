package deps

import (
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

func TestUnusedNamesTheLockFilesBesideACommand(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		"package-lock.json": "{}", "yarn.lock": "x", "requirements.txt": "six\n", "ci.sh": "cd api\ngo test\n",
		"api/go.sum": "x", "api/test.sh": "", "py/requirements.txt": "six==1 --hash=sha256:00\n", "empty/go.sum": "", "docs/index.md": "",
		"vendored/go.sum": "x", "vendored/vendor/modules.txt": "", "alone/Cargo.lock": "version = 4\n", "rs/Cargo.lock": "[[package]]\nsource = 'x'\n",
	})
	for _, c := range []struct{ script, used, want string }{
		{"./unknown", "", "package-lock.json"},
		{"yarn test", "yarn.lock", ""},
		{"cd api && go test ./...", "", "api/go.sum"},
		{"cd api && go test ./...", "api/go.sum", ""},
		{"cd api && go test ./...", "go.work", ""},
		{"cd docs && make", "", "package-lock.json"},
		{"sh ci.sh", "package-lock.json", "api/go.sum"},
		{"sh api/test.sh; make -C rs/; pip install -r py/requirements.txt", "package-lock.json", "api/go.sum rs/Cargo.lock py/requirements.txt"},
		{"cd empty; cd vendored; cd alone; cd ../api", "", ""},
	} {
		if got := strings.Join(Unused(dir, []string{"sh", "-ec", c.script}, strings.Fields(c.used)), " "); got != c.want {
			t.Errorf("%q with %q leaves %q, want %q", c.script, c.used, got, c.want)
		}
	}
}
