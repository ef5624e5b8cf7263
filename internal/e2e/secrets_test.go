package e2e

import (
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// A build that fails without a secret names it and the line that sends it, also if git ignores the secret.
func TestAFailedBuildNamesTheSecretThatStayedAtHome(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{".env": "TOKEN=made-up\n", ".gitignore": ".env\n", "gavel.toml": "[jobs.look]\ncommand = \"cat .env\"\n"})
	files.GitIn(t, dir, "init", "-q")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-qm", "one")
	t.Chdir(dir)
	for _, c := range []struct {
		ignore string
		status int
	}{{"", client.ExitFailed}, {"!/.env\n", client.ExitDone}} {
		files.Write(t, dir, map[string]string{".gavelignore": c.ignore})
		for _, args := range [][]string{{"submit", "--farm", f.Dir, ".", "--", "cat", ".env"}, {"run", "--farm", f.Dir}} {
			code, stdout, stderr := farmtest.Call(t.Context(), args...)
			named := strings.Contains(stderr, "the failed build did not get .env;") && strings.Contains(stderr, ".gavelignore: !/.env\n")
			if code != c.status || named != (c.status == client.ExitFailed) {
				t.Errorf("%s with %q: exit status %d: %s%s", args[0], c.ignore, code, stdout, stderr)
			}
		}
	}
}
