package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gavel/daemon"
)

// settle makes the configuration's relative paths absolute. They are relative to dir, the
// directory of the configuration file, so the working directory does not matter.
//
// Earlier releases resolved them against the working directory. If a worker's files exist only in
// the working directory, the worker keeps using them and logs a note.
func (c *Config) settle(dir string) error {
	for _, p := range []struct {
		key     string
		path    *string
		witness string // a file below path that exists if the path is in use
	}{{"dir", &c.Dir, stateDBName}, {"key_file", &c.KeyFile, ""}, {"log_file", &c.LogFile, ""}} {
		path := *p.path
		if path == "" || path == daemon.Stderr || filepath.IsAbs(path) || strings.Contains(path, "://") {
			continue // the path is unset, absolute, standard error or a KMS key
		}
		beside, err := filepath.Abs(filepath.Join(dir, path))
		if err != nil {
			return fmt.Errorf("resolving path %s: %w", path, err)
		}
		here, err := filepath.Abs(path)
		if err != nil {
			return fmt.Errorf("resolving path %s: %w", path, err)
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
