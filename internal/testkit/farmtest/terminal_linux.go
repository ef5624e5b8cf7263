package farmtest

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/cmd/gavel/commands"
)

// OnTerminal runs gavel on a new terminal, which counts as 80 columns wide.
func OnTerminal(t *testing.T, args ...string) (code int, screen string) {
	t.Helper()
	return WatchTerminal(t.Context(), t, func(string) {}, args...)
}

// WatchTerminal is OnTerminal, and gives each line to seen when it is written.
func WatchTerminal(ctx context.Context, t *testing.T, seen func(line string), args ...string) (code int, screen string) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	number, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPTLCK, 0) != nil {
		t.Fatal("the terminal stays locked", err)
	}
	side, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan int, 1)
	go func() {
		defer side.Close()
		ended <- commands.Run(ctx, args, side, side)
	}()
	raw := &SyncBuffer{OnLine: seen}
	_, _ = io.Copy(raw, terminal) // it ends with an error when the other side is closed
	return <-ended, strings.ReplaceAll(raw.String(), "\r\n", "\n")
}
