package cpupriority

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

func TestParentIsLowOnlyWithoutUsualCommands(t *testing.T) {
	for _, c := range controls {
		synctest.Test(t, func(t *testing.T) {
			parent := t.TempDir()
			child := filepath.Join(parent, "1")
			for _, dir := range []string{parent, child} {
				if err := os.MkdirAll(dir, 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.usual), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want := func(when, ofParent, ofChild string) {
				t.Helper()
				synctest.Wait()
				for dir, value := range map[string]string{parent: ofParent, child: ofChild} {
					if got, _ := os.ReadFile(filepath.Join(dir, c.file)); string(got) != value {
						t.Errorf("%s: %s of %s is %s, want %s", when, c.file, filepath.Base(dir), got, value)
					}
				}
			}
			var g Groups
			until, end := context.WithCancel(t.Context())
			leave := g.Enter()
			raise := g.Lower(until, child)
			want("alone", c.low, c.low)
			other := g.Enter()
			want("beside a usual command", c.usual, c.low)
			other()
			want("alone again", c.low, c.low)
			end()
			want("wanted", c.usual, c.usual)
			raise()
			g.Lower(until, child)
			want("wanted before it began", c.usual, c.usual)
			leave()
			if g.usual != 0 || g.lowered != 0 {
				t.Errorf("%d usual and %d lowered commands are left", g.usual, g.lowered)
			}
		})
	}
}
