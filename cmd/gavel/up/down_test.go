//go:build linux

package up

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/node/supervisor"
)

// playVariable names the directory whose locks this program holds, as gavel up does.
const playVariable = "GAVEL_TEST_HOLD"

func TestMain(m *testing.M) {
	dir := os.Getenv(playVariable)
	if dir == "" {
		os.Exit(m.Run())
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	for _, name := range []string{farmdir.LockName, farmdir.NodesLockName} {
		fd, err := syscall.Open(filepath.Join(dir, name), syscall.O_RDWR|syscall.O_CREAT, 0o600)
		if err != nil || syscall.Flock(fd, syscall.LOCK_EX) != nil {
			os.Exit(1)
		}
	}
	fmt.Println("ready")
	<-stop
	time.Sleep(5 * pollEvery) // a farm takes a while to stop
	if os.WriteFile(filepath.Join(dir, "stopped"), nil, 0o600) != nil {
		os.Exit(1)
	}
}

// play starts a process that holds the locks of a new directory. It also has the files open.
func play(t *testing.T, open ...*os.File) (dir string, up *exec.Cmd) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, up = t.TempDir(), exec.Command(self)
	up.Env, up.ExtraFiles = append(os.Environ(), playVariable+"="+dir), open
	out, err := up.StdoutPipe()
	if err == nil {
		err = up.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = up.Process.Kill(), up.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return dir, up
}

func call(t *testing.T, args ...string) (code int, said string) {
	var out strings.Builder
	c := DownCommand()
	c.SetArgs(append([]string{}, args...))
	c.SetOut(io.Discard)
	c.SetErr(&out)
	if err := c.ExecuteContext(t.Context()); err != nil {
		code = cli.StatusOf(err)
	}
	return code, out.String()
}

func TestDownStopsOnlyItsFarmAndWaits(t *testing.T) {
	dir, _ := play(t)
	lock, err := os.Open(filepath.Join(dir, farmdir.LockName))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	_, other := play(t, lock) // it has this farm's lock file open, but has locked another
	if code, said := call(t, "--dir", dir); code != client.ExitDone || !strings.HasPrefix(said, "Stopped") {
		t.Fatalf("exit status %d: %s", code, said)
	}
	if _, err := os.Stat(filepath.Join(dir, "stopped")); err != nil {
		t.Errorf("gavel down did not wait: %v", err)
	}
	if code, said := call(t, "--farm", dir); code != client.ExitDone || !strings.Contains(said, "is not running") {
		t.Errorf("the second time: exit status %d: %s", code, said)
	}
	if supervisor.Ended(other.Process) {
		t.Error("another farm was stopped")
	}
}

func TestDownFollowsNoLinkToAnotherLock(t *testing.T) {
	elsewhere, other := play(t)
	dir := t.TempDir()
	for _, name := range []string{farmdir.LockName, farmdir.NodesLockName} {
		if err := os.Symlink(filepath.Join(elsewhere, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if code, said := call(t, "--dir", dir); code != client.ExitFailed || supervisor.Ended(other.Process) {
		t.Errorf("exit status %d: %s", code, said)
	}
}

func TestDownWithoutAFarm(t *testing.T) {
	t.Setenv(farmdir.FarmVariable, "")
	t.Chdir(t.TempDir())
	for args, want := range map[string]struct {
		code int
		says string
	}{
		"":                      {client.ExitUsage, "directory is missing"},
		"--dir a --farm b":      {client.ExitUsage, "only one"},
		"--farm 127.0.0.1:7300": {client.ExitUsage, "needs the farm's directory"},
		"--dir .":               {client.ExitNoFarm, "holds no farm"},
		"--dir missing":         {client.ExitNoFarm, "holds no farm"},
	} {
		if code, said := call(t, strings.Fields(args)...); code != want.code || !strings.Contains(said, want.says) {
			t.Errorf("gavel down %s: exit status %d: %s", args, code, said)
		}
	}
}
