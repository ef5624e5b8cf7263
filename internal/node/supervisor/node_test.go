//go:build linux

package supervisor

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/node/daemon"
)

// playsVariable makes a copy of this test program play a node, which says what happens to it.
const playsVariable = "GAVEL_TEST_PLAYS_NODE"

func TestMain(m *testing.M) {
	plays := os.Getenv(playsVariable)
	if plays == "" {
		os.Exit(m.Run())
	}
	_ = RunNode(context.Background(), context.Background(), plays == "tethered", "", func(ctx context.Context, h daemon.Host) error {
		h.Tell(daemon.Ready, "it plays")
		fmt.Println("runs")
		for {
			select {
			case <-h.Reopen:
				fmt.Println("opens its log again")
			case <-ctx.Done():
				fmt.Println("ends")
				return nil
			}
		}
	})
}

// played is a node that a test runs.
type played struct {
	*exec.Cmd
	t     *testing.T
	lines *bufio.Scanner
}

func play(t *testing.T, c *exec.Cmd, as string) *played {
	t.Helper()
	c.Env = slices.Concat(os.Environ(), c.Env, []string{playsVariable + "=" + as})
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(time.Minute, func() { _ = c.Process.Kill() })
	t.Cleanup(func() {
		late.Stop()
		_ = c.Process.Kill() // it may have ended
		_ = c.Wait()
	})
	p := &played{c, t, bufio.NewScanner(out)}
	p.says("runs")
	return p
}

func (p *played) says(want string) {
	p.t.Helper()
	if !p.lines.Scan() || p.lines.Text() != want {
		p.t.Fatalf("it says %q, want %q", p.lines.Text(), want)
	}
}

func self(t *testing.T) *exec.Cmd {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(path)
}

// openTerminal returns a new terminal, and the side of it that programs see.
func openTerminal(t *testing.T) (terminal, side *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		side, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return terminal, side
}

// An operator's SIGHUP asks a node to open its log again. The one that comes because a terminal
// was closed ends what was started there, but not a node of gavel up: that ends with gavel up,
// which nohup may have started.
func TestHangups(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // the nodes would inherit that these tests ignore it, as under nohup
	defer signal.Stop(hangups)
	for _, c := range []struct {
		as         string
		inTerminal bool
		want       string // after the second SIGHUP, with which the terminal is closed
	}{
		{"service", false, "opens its log again"},
		{"program", true, "ends"},
		{"tethered", true, "opens its log again"},
	} {
		t.Run(c.as, func(t *testing.T) {
			command := self(t)
			command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			var terminal, side *os.File
			if c.inTerminal {
				terminal, side = openTerminal(t)
				command.Stderr, command.SysProcAttr.Setctty, command.SysProcAttr.Ctty = side, true, 2
			}
			leash, err := command.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			defer leash.Close()
			node := play(t, command, c.as)
			if err := node.Process.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
			node.says("opens its log again")
			if c.inTerminal {
				_ = side.Close() // the node's own end is the last one
				err = terminal.Close()
			} else {
				err = node.Process.Signal(syscall.SIGHUP)
			}
			if err != nil {
				t.Fatal(err)
			}
			node.says(c.want)
			if c.as == "tethered" {
				_ = leash.Close()
				node.says("ends")
			}
		})
	}
}

// A node writes that it is ready to the pipe that gavel up announced, and to nothing else: one that an
// older release starts again has another file there.
func TestReadinessGoesToGavelUp(t *testing.T) {
	for _, announced := range []bool{true, false} {
		heard, tells, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer heard.Close()
		command := self(t)
		command.ExtraFiles = []*os.File{os.Stderr, tells} // in the place of the nodes' lock
		if announced {
			setting, err := announcePipe(tells)
			if err != nil {
				t.Fatal(err)
			}
			command.Env = []string{setting}
		}
		leash, err := command.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		node := play(t, command, "tethered")
		_ = tells.Close()
		_ = leash.Close()
		node.says("ends")
		if got, err := io.ReadAll(heard); err != nil || (len(got) == 1) != announced {
			t.Errorf("announced: %v; it wrote %q, %v", announced, got, err)
		}
	}
}
