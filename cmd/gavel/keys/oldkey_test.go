//go:build unix

package keys

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/files"
)

// The admin was told to overwrite her old key, and could then restore no backup.
func TestThePrintedCommandKeepsEveryOldKey(t *testing.T) {
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"my key": "first", "b": "second", "c": "third", "c.pub": "public"})
	for i, next := range []string{"b", "c"} {
		onTerminal := cli.Fit(keySwitchAdvice([32]byte{byte(i)}, "my key", next), 40)
		command := strings.Split(onTerminal, "`")[1]
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		_ = exec.Command("sh", "-c", command).Run() // some versions of mv fail the second time
	}
	for path, want := range map[string]string{"my key-old-00000000": "first", "my key-old-01000000": "second", "my key": "third", "my key.pub": "public"} {
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q, want %q: %v", path, got, want, err)
		}
	}
}

// After a restore, the admin repeats the rotation with her saved key. She was told to copy the new key to that file's name.
func TestASavedKeyKeepsItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"admin-old-01000000": "first", "admin": "second"})
	got := keySwitchAdvice([32]byte{1}, "admin-old-01000000", "admin")
	if want := "leave admin-old-01000000 as it is, and use --key admin from now on"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
