package native

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

func TestFilteredEtcTellsNothing(t *testing.T) {
	machine, dir := t.TempDir(), filepath.Join(t.TempDir(), "etc")
	write := func(name string, mode os.FileMode) {
		t.Helper()
		p := filepath.Join(machine, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte("machine's"), mode); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range []string{"shadow", "passwd", "ld.so.cache", "ssl/openssl.cnf", "ssl/certs/a.pem", "ssh/key", "resolv.conf", "machine-id"} {
		write(f, 0o644)
	}
	write("ssl/private-key.pem", 0o600)
	if err := os.MkdirAll(filepath.Join(machine, "ssl/private"), 0o700); err != nil {
		t.Fatal(err)
	}
	write("ssl/private/key.pem", 0o644)
	if err := os.Symlink("/usr/lib/os-release", filepath.Join(machine, "os-release")); err != nil {
		t.Fatal(err)
	}
	if err := writeEtc(dir, machine); err != nil {
		t.Fatal(err)
	}
	if target, err := os.Readlink(filepath.Join(dir, "os-release")); err != nil || target != "/usr/lib/os-release" {
		t.Errorf("os-release leads to %q (%v)", target, err)
	}
	if err := os.Remove(filepath.Join(dir, "os-release")); err != nil { // contents reads through it
		t.Fatal(err)
	}
	var copied []string
	for name, content := range contents(t, dir) {
		if content == "machine's" {
			copied = append(copied, name)
		}
	}
	slices.Sort(copied)
	if got := strings.Join(copied, " "); got != "ld.so.cache ssl/openssl.cnf" {
		t.Errorf("shows %s", got)
	}
}

func TestAChosenGoComesFirstOnlyIfAnotherWouldHideIt(t *testing.T) {
	for first, want := range map[bool]string{false: sandbox.SearchPath + ":/opt/go/bin", true: "/opt/go/bin:" + sandbox.SearchPath} {
		g := goroot{outside: "/home/a/sdk", inside: shownGoroot, first: first}
		if env := g.environment(sandbox.Spec{}); !slices.Contains(env, "PATH="+want) {
			t.Errorf("first %v: %q", first, env)
		}
		if env := g.environment(sandbox.Spec{Env: []string{"PATH=/own"}}); !slices.Contains(env, "PATH=/own") {
			t.Errorf("first %v: the build's own PATH is lost: %q", first, env)
		}
	}
}

// With umask 027 root's sandbox once did not start, and a user's builds saw other modes in /etc.
func TestTheWorkersUmaskChangesNothing(t *testing.T) {
	inputs := t.TempDir()
	if err := os.Chmod(inputs, 0o755); err != nil {
		t.Fatal(err)
	}
	seen := func(mask int) string {
		defer unix.Umask(unix.Umask(mask))
		var log strings.Builder
		res, err := newRunner(t).Run(t.Context(), sandbox.Spec{
			Root: sandbox.HostRoot, InputDir: inputs, OutputDir: t.TempDir(), Log: &log, Network: true,
			Argv: []string{"sh", "-ec", "umask; cat /etc/passwd /etc/resolv.conf; find /etc /build /tmp /sys /proc/cpuinfo ! -type l | sort | xargs stat -c '%n %a'"},
		})
		if err != nil || res.Status != sandbox.Exited || res.ExitCode != 0 {
			t.Fatalf("umask %03o: %+v, %v: %s", mask, res, err, &log)
		}
		return log.String()
	}
	usual := seen(0o022)
	for _, mask := range []int{0o027, 0o077, 0} {
		if got := seen(mask); got != usual {
			t.Errorf("with umask %03o a command sees\n%s\nand otherwise\n%s", mask, got, usual)
		}
	}
}
