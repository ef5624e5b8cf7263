package limithit

import (
	"os"
	"path/filepath"
	"testing"
)

// A service's TasksMax was once blamed on the build's own limit.
func TestOnlyAGroupsOwnLimitCounts(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"own limit":         {map[string]string{"events": "max 3\n", "peak": "20\n", "max": "20\n"}, 3},
		"a limit above":     {map[string]string{"events": "max 3\n", "peak": "19\n", "max": "20\n"}, 0},
		"nothing refused":   {map[string]string{"events": "max 0\n", "peak": "20\n", "max": "20\n"}, 0},
		"before Linux 6.1":  {map[string]string{"events": "max 3\n", "max": "20\n"}, 3},
		"without any count": {nil, 0},
	} {
		dir := t.TempDir()
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, "pids."+file), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := Refusals(dir); got != c.want {
			t.Errorf("%s: %d refusals, want %d", name, got, c.want)
		}
	}
}
