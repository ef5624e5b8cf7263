package operating

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// adminShell runs lines of sh in one directory, as an admin types them.
type adminShell struct {
	t         *testing.T
	dir, farm string
}

// run returns the standard output of a script, which must succeed.
func (s adminShell) run(script string) string {
	s.t.Helper()
	program, err := os.Executable()
	noError(s.t, err)
	c := exec.CommandContext(s.t.Context(), "sh", "-ec", `gavel() { "$PROGRAM" "$@"; }; `+script)
	c.Dir = s.dir
	c.Env = append(os.Environ(), farmtest.PlayVariable+"=1", "PROGRAM="+program, "GAVEL_FARM="+s.farm)
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return string(out)
}

// farmAccess says whom a farm lets in.
type farmAccess struct {
	Access map[string]any // from the report of a restore
	Lists  string         // its teams and CI rules
}

func (s adminShell) access() (all farmAccess) {
	s.t.Helper()
	report := s.run(`rm -rf probe; gavel backup - --key admin-2 | gavel restore - --farm probe --key admin-2 --listen 127.0.0.1:0 --json`)
	noError(s.t, json.Unmarshal([]byte(report), &all))
	all.Lists = s.run(`gavel team list --key admin-2; gavel ci list --json --key admin-2`)
	return all
}

// A restore let dropped users, revoked keys and revoked tokens in again, and named none of them.
func TestPrintedCommandsShutOutWhomARestoreLetsBackIn(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	sh := adminShell{t: t, dir: t.TempDir(), farm: f.Dir}
	if code, screen := farmtest.OnTerminal(t, "backup", "-", "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(screen, "is a terminal") {
		t.Errorf("a backup to a terminal ends with %d: %.200q", code, screen)
	}
	sh.run(`cp "$GAVEL_FARM/keys/admin" .
		for name in ann ben cem dana eve; do gavel keys new $name; gavel account open $name --key $name; done
		gavel account admit staff --add ann ben cem dana eve
		for name in ann ben dana; do gavel keys token --name laptop --key $name; done
		gavel ci add app --github acme/app --branch '*' --payer ann
		gavel ci add old --github acme/old --branch main
		gavel team set web ann ben --ci old
		gavel team set db cem
		gavel team uploads web shared
		gavel cluster invite --worker --operator acme --reusable --at-once 2 >reusable
		$(gavel cluster invite --worker --operator acme) --name w9 --dir w9
		gavel backup - >monday.tar

		gavel team set web ann
		gavel team set db ben cem
		gavel team uploads web own
		gavel team logs db own
		gavel ci remove old
		gavel ci remove app
		gavel ci add app --github acme/app --tag 'v*' --protected --environment "Ann's" --payer ann
		gavel keys token revoke laptop --key ann
		gavel keys revoke ben --reason '#12'
		gavel keys new cem-2
		gavel keys rotate cem cem-2 --key cem --reason 'it'\''s $(exit 1)'
		gavel account admit staff --drop dana eve
		gavel account admit guests --add eve
		gavel cluster invite --revoke "$(cat reusable)"
		gavel keys revoke w9
		gavel worker remove w9 --key admin
		gavel worker remove worker-3
		gavel keys new admin-2
		gavel keys rotate admin admin-2 --key admin --reason 'the last change'`)
	farmtest.Eventually(t, func() bool {
		return sh.run(`rm -rf log; gavel audit export -o log >&2; grep -rl 'the last change' log/epoch || true`) != ""
	}, "the export has the last change")
	want := sh.access()
	f.Stop()

	sh.farm = filepath.Join(sh.dir, "new farm")
	failsWith(t, client.ExitUsage, "give the old key", "restore", filepath.Join(sh.dir, "monday.tar"), "--farm", sh.farm, "--key", filepath.Join(sh.dir, "admin-2"))
	report := sh.run(`gavel restore - --farm 'new farm' --key admin --listen 127.0.0.1:0 --log log <monday.tar 2>&1`)
	t.Log(report)
	for _, words := range []string{"members of staff: ann, ben, cem, dana, eve", "token laptop of dana", "CI rule old: jobs", "reusable invitation", "invite --revoke", "worker drain worker-3", "then let them in: "} {
		if !strings.Contains(report, words) {
			t.Errorf("the report lacks %q", words)
		}
	}
	farmtest.Existing(t, sh.farm)
	for line := range strings.Lines(report) {
		if strings.HasPrefix(line, "    gavel ") {
			sh.run(line)
		}
		if _, confirm, ok := strings.Cut(line, "then let them in: "); ok { // it needs the admin's new key
			sh.run(confirm)
		}
	}
	if got := sh.access(); !reflect.DeepEqual(got, want) {
		t.Errorf("the restored farm lets in\n%v\nbut the lost farm let in\n%v", got, want)
	}
}
