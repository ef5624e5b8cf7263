package operating

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/publictool"
)

// lastUnmarkedRelease is the last release whose stores had no mark of their owner.
const lastUnmarkedRelease = "818b05d0"

// A second farm and a restore for practice once deleted the old files of the farm whose prefix they were given.
func TestOtherFarmsOnAPrefixDeleteNothing(t *testing.T) {
	t.Parallel()
	playSharedPrefix(t, os.Args[0])
}

func TestOtherFarmsOnThePrefixOfAReleaseDeleteNothing(t *testing.T) {
	longtest.Long(t)
	playSharedPrefix(t, buildRelease(t, lastUnmarkedRelease))
}

// prefixUsers runs farms in one directory, all with the same prefix of a real S3 server.
type prefixUsers struct {
	t      *testing.T
	dir    string
	bucket *publictool.S3
}

// playSharedPrefix founds the first farm with the program `old`, and goes on with today's.
func playSharedPrefix(t *testing.T, old string) {
	u := prefixUsers{t, t.TempDir(), publictool.NewS3(t)}
	today := os.Args[0]
	u.must(old, "cluster", "init", "--farm", "first", "--private", "--listen", ports.Free(t, 3), "--store", u.bucket.Store)
	stop := u.startCoordinator(old, "first")
	save(t, filepath.Join(u.dir, "invitation"), u.must(old, "cluster", "invite", "--farm", "first", "--worker", "--operator", "own", "--reusable", "--at-once", "3"))
	for i := range 3 {
		name := fmt.Sprint("worker-", i)
		u.start(farmtest.OnComputer(t, name, u.command(context.Background(), old, "worker", "--join-file", "invitation", "--dir", name, "--grace", "1s")))
	}
	builds := []string{u.build(old, "before the upgrade")}
	stop()
	for _, mark := range []string{filepath.Join(u.bucket.Dir, "owner.json"), filepath.Join(u.dir, "first/coordinator/bucket-used")} {
		noError(t, os.RemoveAll(mark)) // no release has written them
	}
	u.refusesAnotherFarm("early", "already has the files of a farm")

	u.startCoordinator(today, "first")
	u.must(today, "cluster", "status", "--wait", "--farm", "first")
	u.must(today, "cluster", "rules", "newest", "--farm", "first")
	u.must(today, "backup", "monday.tar", "--farm", "first")
	builds = append(builds, u.build(today, "after the backup"))
	unknown := filepath.Join(u.bucket.Dir, "blobs", cas.Of([]byte("unknown")).Hash)
	save(t, unknown, "unknown")
	blobs := u.ageBlobs()

	u.refusesAnotherFarm("second", "belongs to the farm")
	u.must(today, "restore", "monday.tar", "--farm", "practice", "--key", "first/keys/admin", "--listen", ports.Free(t, 3))
	u.startCoordinator(today, "practice")
	u.sweep("practice", "unclaimed", "--key", "first/keys/admin")
	u.sweep("first", "unconfirmed")
	for _, blob := range blobs {
		if _, err := os.Stat(blob); err != nil {
			t.Errorf("a blob is gone: %v", err)
		}
	}
	if status := u.must(today, "cluster", "status", "--farm", "first"); !strings.Contains(status, "gavel store gc --claim") {
		t.Errorf("the status does not name the claim:\n%s", status)
	}

	u.sweep("first", "sole", "--claim")
	if _, err := os.Stat(unknown); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an expired blob stays after the claim (%v)", err)
	}
	for _, build := range builds {
		u.must(today, "download", build, "--farm", "first", "-o", t.TempDir())
	}
}

func (u prefixUsers) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.Dir, c.SysProcAttr = u.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.Env = []string{
		farmtest.PlayVariable + "=1", "HOME=" + u.dir, "PATH=" + os.Getenv("PATH"),
		"AWS_ACCESS_KEY_ID=" + u.bucket.Access, "AWS_SECRET_ACCESS_KEY=" + u.bucket.Secret,
	}
	return c
}

// try runs a program to its end, and returns its standard output. The error has its standard error.
func (u prefixUsers) try(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), farmtest.FarmTimeout)
	defer cancel()
	var said strings.Builder
	c := u.command(ctx, program, args...)
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		err = fmt.Errorf("gavel %s: %w: %s%s", strings.Join(args, " "), err, out, &said)
	}
	return string(out), err
}

func (u prefixUsers) must(program string, args ...string) string {
	u.t.Helper()
	out, err := u.try(program, args...)
	noError(u.t, err)
	return out
}

func (u prefixUsers) start(c *exec.Cmd) (stop func()) {
	noError(u.t, c.Start())
	stop = func() {
		_ = c.Process.Signal(syscall.SIGTERM) // it may have been stopped before
		_ = c.Wait()
	}
	u.t.Cleanup(stop)
	return stop
}

func (u prefixUsers) startCoordinator(program, farm string) (stop func()) {
	stop = u.start(u.command(context.Background(), program, "coordinator", "--config", filepath.Join(farm, "coordinator.json")))
	farmtest.Eventually(u.t, func() bool {
		status, _ := u.try(program, "cluster", "status", "--farm", farm, "--key", "first/keys/admin")
		return strings.Contains(status, "group key")
	}, "the farm %s starts", farm)
	return stop
}

// build has the first farm build a text, and returns the build's id.
func (u prefixUsers) build(program, text string) string {
	source := u.t.TempDir()
	save(u.t, filepath.Join(source, "in"), text)
	var r client.Report
	noError(u.t, json.Unmarshal([]byte(u.must(program, "submit", "--farm", "first", "--json", "--output", "out", source, "--", "sh", "-c", "cat in in >out")), &r))
	return r.Build
}

// ageBlobs makes the bucket's blobs twice as old as the default retention, and returns their files.
func (u prefixUsers) ageBlobs() []string {
	blobs, err := filepath.Glob(filepath.Join(u.bucket.Dir, "blobs", "*"))
	noError(u.t, err)
	then := time.Now().Add(-60 * 24 * time.Hour)
	for _, blob := range blobs {
		noError(u.t, os.Chtimes(blob, then, then))
	}
	return blobs
}

func (u prefixUsers) refusesAnotherFarm(farm, because string) {
	u.t.Helper()
	u.must(os.Args[0], "cluster", "init", "--farm", farm, "--private", "--listen", ports.Free(u.t, 3), "--store", u.bucket.Store)
	for range 2 {
		if _, err := u.try(os.Args[0], "coordinator", "--config", filepath.Join(farm, "coordinator.json")); !strings.Contains(fmt.Sprint(err), because) {
			u.t.Fatalf("the farm %s is not refused with %q: %v", farm, because, err)
		}
	}
}

// sweep runs gavel store gc, and checks the ownership that it reports.
func (u prefixUsers) sweep(farm, want string, flags ...string) {
	u.t.Helper()
	var report struct{ Stores []struct{ Ownership string } }
	out := u.must(os.Args[0], append([]string{"store", "gc", "--json", "--farm", farm}, flags...)...)
	noError(u.t, json.Unmarshal([]byte(out), &report))
	if len(report.Stores) != 1 || report.Stores[0].Ownership != want {
		u.t.Fatalf("the farm %s reports %s, want the ownership %s", farm, out, want)
	}
}
