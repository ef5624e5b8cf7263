package coordinator

import (
	"os"
	"path/filepath"
	"testing"
)

// Every user of the machine could read the store of gavel cluster init, and with umask 000 write its database.
func TestANewStoreIsPrivate(t *testing.T) {
	for _, mirror := range []bool{false, true} {
		dir := t.TempDir()
		n := &node{config: Config{Name: "one", Dir: filepath.Join(dir, "coordinator"), Store: filepath.Join(dir, "store"), Mirror: mirror}}
		check(t, n.markFormat())
		info, err := os.Stat(n.config.StoreDir())
		check(t, err)
		if info.Mode().Perm() != 0o700 {
			t.Errorf("%s has mode %v", n.config.StoreDir(), info.Mode())
		}
	}
}
