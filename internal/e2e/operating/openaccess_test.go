package operating

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/coordinator"
	"gavel/internal/testkit/farmtest"
)

// An open log and keyless access for all users were never shown, and a restore brought both back without a word.
func TestUpAndRestoreNameOpenAccess(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3", "--public-log", "--keyless")
	backup := filepath.Join(t.TempDir(), "backup.tar")
	f.Cli(client.ExitDone, "backup", backup)
	f.Stop()
	g := farmtest.Existing(t, f.Dir)
	wantOpenAccess(t, g, true, true)
	g.StartWith("--public-log=false", "--keyless=false")
	wantOpenAccess(t, g, false, false)

	_, said := ends(t, client.ExitDone, "restore", backup, "--farm", t.TempDir(), "--key", filepath.Join(f.Dir, "keys/admin"), "--listen", "127.0.0.1:0")
	if !strings.Contains(said, "brings public_log back") || !strings.Contains(said, "brings keyless back") {
		t.Errorf("gavel restore says: %s", said)
	}
}

// wantOpenAccess stops a farm, and checks what its start has said.
func wantOpenAccess(t *testing.T, f *farmtest.Farm, log, keyless bool) {
	t.Helper()
	f.Stop()
	if said := f.Said.String(); strings.Contains(said, "can read its log's entries") != log || strings.Contains(said, "can build without a key") != keyless {
		t.Errorf("want a public log: %t, and keyless access: %t. gavel up says: %s", log, keyless, said)
	}
}

// A machine that existed refused --public-log, and gavel cluster init lacked the flag.
func TestPublicLogCountsAtAnyStartOfAMachine(t *testing.T) {
	farmtest.NeedSandbox(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "farm")
	ends(t, client.ExitDone, "cluster", "init", "--farm", dir, "--private", "--listen", "127.0.0.1:0", "--public-log", "--keyless")
	for _, start := range []struct {
		flag   string
		public bool
	}{{"", true}, {"--public-log=false", false}, {"", false}, {"--public-log", true}, {"", true}} {
		f := &farmtest.Farm{T: t, Dir: dir}
		f.StartWith(strings.Fields(start.flag)...)
		wantOpenAccess(t, f, start.public, true)
		if c, err := coordinator.LoadConfig(filepath.Join(dir, "coordinator.json")); err != nil || c.PublicLog != start.public {
			t.Errorf("after a start with %q, public_log is %t: %v", start.flag, c.PublicLog, err)
		}
	}
}

// gavel audit --farm told a key that is not admitted to use --farm.
func TestAuditGivesTheFarmsRefusalOfAKey(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	key := filepath.Join(t.TempDir(), "eve")
	ends(t, client.ExitDone, "keys", "new", key)
	f.Cli(client.ExitDone, "account", "open", "eve", "--key", key)
	failsWith(t, client.ExitUsage, "is not admitted", "audit", "--key", key, "--farm", f.Dir)
	f.Stop()
	f.StartWith("--public-log")
	farmtest.Eventually(t, func() bool { // a new farm has no checkpoint at first
		code, _, _ := farmtest.Call(t.Context(), "audit", "--key", key, "--farm", f.Dir)
		return code == client.ExitDone
	}, "the key audits the public log")
}

// Gavel named only four of the secrets that stayed at home, also with -v.
func TestVerboseSubmitNamesAllSecrets(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	dir := t.TempDir()
	adminShell{t: t, dir: dir}.run(`for i in 0 1 2 3 4 5; do echo A=1 >.env.$i; done`)
	_, said := ends(t, client.ExitDone, "submit", dir, "-v", "--farm", f.Dir, "--output", "o", "--", "touch", "o")
	for i := range 6 {
		if !strings.Contains(said, fmt.Sprint(".env.", i)) {
			t.Errorf("secret %d is not named: %s", i, said)
		}
	}
}
