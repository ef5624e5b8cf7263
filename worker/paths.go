package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gavel/daemon"
)

// settle makes the configuration's relative paths absolute. They count from dir, the directory
// of its file, so that it does not matter where the worker is started.
//
// Earlier releases counted them from the directory where the worker was started. A worker that
// was set up so has its files there and none beside the configuration. It goes on with them, and
// its log says so.
func (c *Config) settle(dir string) error {
	for _, p := range []struct {
		key     string
		path    *string
		witness string // the file in it that shows that it is in use
	}{{"dir", &c.Dir, stateDBName}, {"key_file", &c.KeyFile, ""}, {"log_file", &c.LogFile, ""}} {
		path := *p.path
		if path == "" || path == daemon.Stderr || filepath.IsAbs(path) || strings.Contains(path, "://") {
			continue // missing, standard error, or a key in a KMS
		}
		beside, err := filepath.Abs(filepath.Join(dir, path))
		if err != nil {
			return fmt.Errorf("finding %s: %w", path, err)
		}
		here, err := filepath.Abs(path)
		if err != nil {
			return fmt.Errorf("finding %s: %w", path, err)
		}
		*p.path = beside
		if !exists(filepath.Join(beside, p.witness)) && exists(filepath.Join(here, p.witness)) {
			*p.path = here
			c.notes = append(c.notes, fmt.Sprintf("%q is %s in the configuration, and was found in the directory where the worker was started: write %s, so that it is found from everywhere", p.key, path, here))
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
