package worker

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Relative paths mean the same wherever the worker is started. A worker of an earlier release,
// whose files lie where it was started, finds them still.
func TestRelativePaths(t *testing.T) {
	write := func(path, text string) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	setUp := func(log string) (etc, elsewhere string) {
		t.Helper()
		etc, elsewhere = t.TempDir(), t.TempDir()
		text := strings.NewReplacer(`"/d"`, `"data"`, `"/k"`, `"keys/w1"`).Replace(goodConfig)
		write(filepath.Join(etc, "w1.json"), strings.Replace(text, `{`, `{`+log, 1))
		t.Chdir(elsewhere)
		return etc, elsewhere
	}
	read := func(etc, dir, key, log string, notes int) {
		t.Helper()
		c, err := ReadConfig(filepath.Join(etc, "w1.json"))
		if err != nil || c.Dir != dir || c.KeyFile != key || c.LogFile != log || len(c.notes) != notes {
			t.Errorf("dir %s, key %s, log %s, notes %q, %v; want %s, %s, %s and %d notes", c.Dir, c.KeyFile, c.LogFile, c.notes, err, dir, key, log, notes)
		}
	}

	etc, elsewhere := setUp("") // a new worker
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), filepath.Join(etc, "data/worker.log"), 0)

	write(filepath.Join(elsewhere, "data", stateDBName), "") // one that has worked
	write(filepath.Join(elsewhere, "keys/w1"), "")
	read(etc, filepath.Join(elsewhere, "data"), filepath.Join(elsewhere, "keys/w1"), filepath.Join(elsewhere, "data/worker.log"), 2)

	write(filepath.Join(etc, "data", stateDBName), "") // two with the same names in two directories
	write(filepath.Join(etc, "keys/w1"), "")
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), filepath.Join(etc, "data/worker.log"), 0)

	etc, _ = setUp(`"log_file":"-",`)
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), "-", 0)
}
