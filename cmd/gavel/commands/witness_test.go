//go:build linux

package commands_test

import (
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/proof"
	"gavel/internal/testkit/farmtest"
)

// Two witnesses could once run in one directory, and neither knew what the other had signed.
func TestWitnessIsAloneInItsDirectory(t *testing.T) {
	dir := t.TempDir()
	lock, err := proof.LockWitness(dir)
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(t.TempDir(), "key")
	if code, _, says := farmtest.Call(t.Context(), "keys", "new", key); code != client.ExitDone {
		t.Fatal(says)
	}
	witness := []string{"witness", "--dir", dir, "--name", "example.org/witness", "--key", key, "--genesis", filepath.Join(dir, "missing")}
	if code, _, says := farmtest.Call(t.Context(), witness...); code != client.ExitUsage || !strings.Contains(says, "already running in "+dir) {
		t.Errorf("exit status %d: %s", code, says)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if code, _, says := farmtest.Call(t.Context(), witness...); code != client.ExitUsage || !strings.Contains(says, "reading the genesis") {
		t.Errorf("once the other has ended: exit status %d: %s", code, says)
	}
}
