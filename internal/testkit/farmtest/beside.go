package farmtest

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/cmd/gavel/commands"
)

// started is the directory of the package whose tests these are.
var started, _ = os.Getwd()

// Root is the repository's top directory.
func Root(t *testing.T) string {
	t.Helper()
	for dir := started; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatalf("there is no go.mod above %s", started)
	return ""
}

// Beside runs the tests of a package in a new directory that holds ./farm, which runs, and
// the given files. Examples then read as what a user writes.
func Beside(m *testing.M, tree map[string]string, args ...string) {
	commands.MaybeInit()
	if os.Getenv(PlayVariable) != "" {
		Main(m) // it is gavel, and ends the process
	}
	flag.Parse()
	if flag.Lookup("test.list").Value.String() != "" {
		os.Exit(m.Run())
	}
	code, err := beside(m, tree, args)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func beside(m *testing.M, tree map[string]string, args []string) (code int, err error) {
	dir, err := os.MkdirTemp("", "gavel-beside-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	for name, content := range tree {
		at := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			return 0, err
		}
		if err := os.WriteFile(at, []byte(content), 0o644); err != nil {
			return 0, err
		}
	}
	up := Play(context.Background(), append([]string{"up", "--dir", filepath.Join(dir, "farm"), "--listen", "127.0.0.1:0"}, args...)...)
	up.Stderr = os.Stderr
	up.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // an example that fails ends this process at once
	out, err := up.StdoutPipe()
	if err == nil {
		err = up.Start()
	}
	if err != nil {
		return 0, err
	}
	defer func() {
		_ = up.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = up.Wait()                          // what it said is on standard error
	}()
	tooLong := time.AfterFunc(FarmTimeout, func() { _ = up.Process.Kill() })
	line, err := bufio.NewReader(out).ReadString('\n')
	tooLong.Stop()
	if !strings.HasPrefix(line, "ready ") {
		return 0, fmt.Errorf("gavel up printed %q: %w", line, err)
	}
	if err := os.Chdir(dir); err != nil {
		return 0, err
	}
	return m.Run(), nil
}
