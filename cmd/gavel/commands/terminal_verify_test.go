//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/proof/headline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/ports"
	"gavel/verify/dossier"
)

func TestShortIDsAndScreens(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	t.Chdir(t.TempDir())
	// Nothing may answer at this address after gavel down. On 127.0.0.1, the farm of another test could take the port.
	f := farmtest.New(t, "--coordinators", "1", "--private", "--workers", "4", "--listen", ports.Apart(t, 1)[0])
	t.Setenv("GAVEL_FARM", f.Dir)
	const script = "echo good >out"
	files.Write(t, ".", map[string]string{"clone/build.sh": script})
	for _, command := range []string{"init", "add .", "commit -m first"} {
		files.GitIn(t, "clone", strings.Fields(command)...)
	}
	good := f.Submit(script).Report(client.ExitDone).Build[:8]
	failed := f.Submit("echo left >out; exit 3").Report(client.ExitFailed).Build[:8]
	f.Cli(client.ExitDone, "download", good, "-o", "good")
	f.Cli(client.ExitDone, "prove", "good/out", "-o", "proof")
	if err := os.WriteFile("tampered", []byte("evil\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	green, yellow, red := "\x1b["+cli.Green+"m", "\x1b["+cli.Yellow+"m", "\x1b["+cli.Red+"m"
	bundle := filepath.Join(f.Dir, "attestations", good, dossier.FileSummary)
	check := func(args string, wantCode int, want string) {
		t.Helper()
		code, screen := farmtest.OnTerminal(t, strings.Fields(args)...)
		unwrapped := strings.ReplaceAll(screen, "\n  ", " ") // the length of the farm's path moves the ends of lines
		if code != wantCode || !strings.Contains(unwrapped, want) || code != client.ExitDone && strings.Contains(screen, green) {
			t.Errorf("gavel %s: exit status %d, want %d and %q:\n%s", args, code, wantCode, want, screen)
		}
		lines := strings.FieldsFunc(strings.ReplaceAll(screen, "\x1b[K", ""), func(r rune) bool { return r == '\r' || r == '\n' })
		for _, line := range lines {
			if cli.ShownWidth(line) > cli.UsualColumns && strings.Contains(strings.TrimSpace(line), " ") || len(lines) > 23 {
				t.Fatalf("gavel %s does not fit 80 × 24:\n%s", args, screen)
			}
		}
	}
	uncompared := yellow + "verified, but " + headline.Uncompared
	check("verify good/out --source clone", client.ExitDone, yellow+"verified, but "+headline.RequestersCommand)
	check("verify "+good, client.ExitDone, uncompared)
	check("verify "+good+" good/out", client.ExitDone, "3 machines of 3 operators")
	check("verify "+bundle+" good/out", client.ExitDone, "which you named")
	check("verify good/out", client.ExitDone, uncompared)
	check("verify good/out --proof proof", client.ExitDone, uncompared)
	check("verify "+failed, client.ExitFailed, yellow+"NOT verified, because the build failed")
	check("verify "+failed+" tampered", client.ExitFailed, red+"NOT verified")
	check("verify "+good+" tampered", client.ExitFailed, red+"NOT verified")
	check("verify tampered --proof proof", client.ExitFailed, red+"NOT verified")
	check("verify 00000000", client.ExitUsage, "00000000")
	check("rebuild "+good, client.ExitDone, "equal")
	check("status", client.ExitDone, failed+"  "+red+"failed")
	check("builds", client.ExitDone, good+"  "+green+"passed")
	check("worker list", client.ExitDone, "OPERATOR")
	check("cluster status", client.ExitDone, "COORDINATOR")
	if out := f.Cli(client.ExitDone, "verify", good); !strings.HasPrefix(out, "verified, but "+headline.Uncompared+": out of build "+good) || !strings.Contains(out, "\nnot proven:\n") {
		t.Errorf("in a pipe:\n%s", out)
	}

	twin := filepath.Join(f.Dir, "attestations", failed+strings.Repeat("0", 56))
	if err := os.Mkdir(twin, 0o755); err != nil {
		t.Fatal(err)
	}
	check("status "+failed, client.ExitUsage, filepath.Base(twin))

	check("down", client.ExitDone, "Stopped")
	check("verify "+good+" good/out", client.ExitDone, "saved attestations")
	check("verify "+good, client.ExitNoFarm, "does not answer")

	// A stopped ./farm may have come with the file.
	t.Setenv("GAVEL_FARM", "")
	if err := os.Symlink(f.Dir, "farm"); err != nil {
		t.Fatal(err)
	}
	check("verify "+bundle+" good/out", client.ExitUnverified, "If this is your farm, give its directory with --farm")
	check("verify "+bundle+" good/out --farm farm", client.ExitDone, "which you named")
	check("verify "+good+" good/out", client.ExitUnverified, headline.Unnamed.Refusal())
	check("verify --strict=false "+bundle+" good/out", client.ExitDone, "genuine, but ")
	check("verify "+good+" good/out --farm farm", client.ExitDone, "saved attestations")
}
