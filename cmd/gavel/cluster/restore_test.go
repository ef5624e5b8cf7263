//go:build linux

package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/node/backup"
	"gavel/internal/recovery"
)

// The checksum does not stop a forger, and the files below store/ were once moved to any directory that the head named.
func TestABackupWritesOnlyBelowTheNewDirectory(t *testing.T) {
	outside, file := t.TempDir(), filepath.Join(t.TempDir(), "forged.tar")
	var raw bytes.Buffer
	w, err := backup.NewWriter(&raw)
	err = errors.Join(err, w.Put(backup.Config, []byte(`{"name": "one", "cluster_key": "cluster"}`)), w.Put(backup.Store+"planted", nil), w.End(&backup.Head{Service: outside}))
	if err = errors.Join(err, os.WriteFile(file, raw.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	r := restoration{common: common{dir: farmdir.Dir(t.TempDir())}, listen: "127.0.0.1:0"}
	if _, err := r.restore(t.Context(), source{path: file}); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("the restore ends with %v", err)
	}
	if planted, err := os.ReadDir(outside); err != nil || len(planted) > 0 {
		t.Errorf("another directory has got %v: %v", planted, err)
	}
}

// The report said that "one" goes on alone, and in the same line that the keys of "one" count no more.
func TestARestoreTellsTheNewCoordinatorFromItsNamesake(t *testing.T) {
	var out bytes.Buffer
	c, o := &cobra.Command{}, common{dir: "farm", restored: true}
	c.SetOut(&out)
	c.SetErr(&out)
	err := o.report(cli.NewTerminal(c), &recovery.Report{ID: "5be0", Coordinator: "one", Former: []string{"two", "one"}})
	said := strings.Join(strings.Fields(out.String()), " ")
	if err != nil || !strings.Contains(said, "is new, has new keys, and is called one") || !strings.Contains(said, "whatever their names: one, two") {
		t.Errorf("%v: %s", err, said)
	}
}

// A restore put the farm's keys where every build could read them.
func TestARestoreRefusesADirectoryThatBuildsRead(t *testing.T) {
	c := RestoreCommand()
	c.SetArgs([]string{filepath.Join(t.TempDir(), "none.tar"), "--farm", "/usr/local/src/gavel-restored"})
	c.SilenceErrors = true
	c.SilenceUsage = true
	if err := c.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "nothing was done, because builds on this machine can read /usr") {
		t.Errorf("the restore ends with %v", err)
	}
}
