package native

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"gavel/internal/base/sizedvolume"
	"gavel/sandbox"
)

// The copy is larger than both limits. The command reads it, and can then write as much as without it, and no more.
// Root runs this test as an ordinary user in TestEverythingWithoutPrivileges.
func TestACopiedWarmCacheCountsAgainstNoLimit(t *testing.T) {
	const cacheBytes = 96 << 20
	r := newRunner(t)
	var kept *os.Root
	fill := func(_ context.Context, tmp *os.File) (err error) {
		if kept, err = os.OpenRoot(sizedvolume.Path(tmp)); err != nil {
			return err
		}
		t.Cleanup(func() { kept.Close() })
		return kept.WriteFile("a/cache/old", make([]byte, cacheBytes), 0o644)
	}
	var log strings.Builder
	res, err := r.Run(t.Context(), sandbox.Spec{
		Root: sandbox.HostRoot, InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: &log,
		Argv:   []string{"sh", "-ec", "cd /tmp/a/cache; cksum old; head -c 7M /dev/zero >new; if head -c 2M /dev/zero >more; then exit 9; fi; sleep 0.2"},
		Limits: sandbox.Limits{MemoryBytes: 64 << 20, DiskBytes: 8 << 20},
		Warm:   &sandbox.Warm{Dirs: []string{"a/cache"}, Fill: fill, Bytes: cacheBytes, Entries: 1},
	})
	if r.ranged {
		if !errors.Is(err, sandbox.ErrRefused) {
			t.Errorf("a runner with root took a copy, whose files its command could not change: %v", err)
		}
		return
	}
	if err != nil || res.Status != sandbox.Exited || res.ExitCode != 0 {
		t.Fatalf("%+v, %v: %s", res, err, &log)
	}
	if info, err := kept.Stat("a/cache/new"); err != nil || info.Size() != 7<<20 {
		t.Errorf("the command's file is not there after the run: %v, %v", info, err)
	}
}
