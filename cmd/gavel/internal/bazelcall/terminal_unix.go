//go:build unix

package bazelcall

import (
	"os"

	"golang.org/x/sys/unix"
)

// terminalSignalsAll reports whether this process is in a terminal's foreground, so that Ctrl-C reaches Bazel too.
func terminalSignalsAll() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && int32(foreground) == int32(unix.Getpgrp())
}
