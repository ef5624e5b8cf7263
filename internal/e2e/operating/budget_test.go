package operating

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// storeReport is what gavel store prints with --json.
type storeReport struct {
	Stores []struct {
		Budget    int64 `json:"budget_bytes"`
		Reserve   int64 `json:"reserve_bytes"`
		Evidence  int64 `json:"evidence_bytes"`
		Leased    int64 `json:"leased_bytes"`
		Evictable int64 `json:"evictable_bytes"`
		Removed   int64 `json:"removed_bytes"`
	}
}

func askStore(f *farmtest.Farm, args ...string) (r storeReport) {
	f.T.Helper()
	f.Ask(&r, append([]string{"store"}, args...)...)
	return r
}

// large is an input that no other number gives.
func large(n, megabytes int) map[string]string {
	return map[string]string{"large": strings.Repeat(fmt.Sprintf("%07d\n", n), megabytes<<17)}
}

// fill writes to a file until its disk has no byte left.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for zeros := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(zeros)
	}
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
}

// Another file fills the coordinators' disk, first while they run and then while they are stopped.
// Each time they build again while the file is there.
func TestAFullDiskFreesItself(t *testing.T) {
	machineneeds.Root(t)
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=192m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	f := &farmtest.Farm{T: t, Dir: filepath.Join(disk, "farm")}
	f.StartWith("--listen", "127.0.0.1:0", "--private", "--coordinators", "3", "--workers", "2", "--store-size", "100%", "--store-lease", "2s")
	f.Stop()
	// The workers' caches would hide which room the coordinators have freed.
	for _, name := range []string{"worker-1", "worker-2"} {
		worker := filepath.Join(f.Dir, name)
		if err := errors.Join(os.RemoveAll(worker), os.Mkdir(worker, 0o700), unix.Mount(t.TempDir(), worker, "", unix.MS_BIND, "")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(worker, unix.MNT_DETACH) })
	}
	f = farmtest.Existing(t, f.Dir)
	build := func(n, megabytes int) *client.Report {
		t.Helper()
		return f.SubmitFiles(farmtest.Honest, large(n, megabytes), "--validators", "1").Report(client.ExitDone)
	}
	evictable := func() {
		t.Helper()
		farmtest.Eventually(t, func() bool { return askStore(f, "status").Stores[0].Evictable >= 48<<20 }, "the leases end")
	}
	first := build(1, 24)
	build(2, 24)
	evictable()
	// Coordinators evict before the disk is full, so a slow writer would get all the room that they can free.
	f.Frozen(func() { fill(t, filepath.Join(disk, "other")) })
	build(3, 1)

	// Each coordinator evicts for the whole disk, so nothing may be left for the second time.
	if err := os.Remove(filepath.Join(disk, "other")); err != nil {
		t.Fatal(err)
	}
	build(4, 24)
	build(5, 24)
	evictable()
	f.Stop()
	fill(t, filepath.Join(disk, "other"))
	f.Start()
	build(6, 1)
	farmtest.Eventually(t, func() bool { return askStore(f, "status").Stores[0].Reserve >= 6<<20 }, "the reserve is whole again")
	var again client.Report
	f.Ask(&again, "status", first.Build)
	if again.Verdict != first.Verdict {
		t.Errorf("the first build is now %+v", again)
	}
	f.Audits()
}

// A store in which all is leased refuses uploads. Once the lease is over they fit, and evidence and builds go on.
func TestAStoreKeepsItsSize(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3", "--store-size", "32MiB")
	const script = "mkdir out; head -c 1000000 /dev/zero >out/zeros\n"
	first := f.Submit(script, "--cache").Report(client.ExitDone)
	f.SubmitFiles(farmtest.Honest, large(1, 20)).Report(client.ExitDone)
	refused := f.SubmitFiles(farmtest.Honest, large(2, 20))
	if err := refused.Cmd.Wait(); err == nil || !strings.Contains(refused.Stderr.String(), "a larger --store-size") {
		t.Errorf("an upload to the full store ends with %v: %s", err, refused.Stderr)
	}
	if s := askStore(f, "gc", "--all").Stores[0]; s.Budget != 32<<20 || s.Leased < 21e6 || s.Evidence == 0 || s.Removed != 0 {
		t.Errorf("within the lease: %+v", s)
	}
	if hit := f.Submit(script, "--cache").Report(client.ExitDone); hit.Build != first.Build {
		t.Errorf("build %s has answered, want %s", hit.Build, first.Build)
	}

	f.Stop()
	f.StartWith("--store-lease", "5s")
	farmtest.Eventually(t, func() bool { return askStore(f, "status").Stores[0].Evictable > 21e6 }, "the leases end")
	if s := askStore(f, "gc", "--all").Stores[0]; s.Budget != 32<<20 || s.Removed < 21e6 || s.Evidence == 0 {
		t.Errorf("after the lease: %+v", s)
	}
	if _, _, said := farmtest.Call(t.Context(), "download", first.Build, "-o", t.TempDir(), "--farm", f.Dir); !strings.Contains(said, "were removed from the farm's store") {
		t.Errorf("a download of evicted outputs says: %s", said)
	}
	f.SubmitFiles(farmtest.Honest, large(2, 20)).Report(client.ExitDone)
	if rebuilt := f.Submit(script, "--cache").Report(client.ExitDone); rebuilt.Build == first.Build {
		t.Error("a result whose outputs are evicted has answered a submission")
	}
	gcPacksTheHistory(f)
	f.Audits()
}

// gcPacksTheHistory checks that one call of gavel store gc puts the newest transcripts into a bundle.
func gcPacksTheHistory(f *farmtest.Farm) {
	files := func(below string) (n int) {
		_ = filepath.WalkDir(filepath.Join(f.Dir, "coordinator-1", "tlog", below), func(_ string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				n++
			}
			return nil // the directory may be absent
		})
		return n
	}
	farmtest.Eventually(f.T, func() bool { // a range waits while its epoch has secrets
		loose := files("transcript")
		askStore(f, "gc")
		return loose > 0 && files("transcript") == 0
	}, "gavel store gc leaves the transcripts as files")
	if files("history") == 0 {
		f.T.Error("the log has no bundle")
	}
}
