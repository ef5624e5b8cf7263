//go:build linux

package cli

import (
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"gavel/daemon"
	"gavel/worker"
)

// readyVariable has the number of the pipe through which a node tells gavel up that it is ready. A node
// that an older release starts again inherits no such pipe, and what has its descriptor is another's.
const readyVariable = "GAVEL_READY_PIPE"

// AnnouncePipe returns the setting with which a node that inherits a pipe knows it.
func AnnouncePipe(pipe *os.File) (setting string, err error) {
	number, _, err := pipeNumber(pipe.Fd())
	return readyVariable + "=" + number, err
}

// TakePipe returns the pipe that gavel up announced, or nil if the descriptor is something else. No
// process that this one starts hears of it.
func TakePipe(descriptor uintptr) *os.File {
	announced := os.Getenv(readyVariable)
	_ = os.Unsetenv(readyVariable) // fails only for malformed names
	number, isPipe, err := pipeNumber(descriptor)
	if err != nil || !isPipe || number != announced {
		return nil
	}
	unix.CloseOnExec(int(descriptor))
	return os.NewFile(descriptor, "gavel up")
}

func pipeNumber(descriptor uintptr) (number string, isPipe bool, err error) {
	var s unix.Stat_t
	err = unix.Fstat(int(descriptor), &s)
	return strconv.FormatUint(s.Ino, 10), s.Mode&unix.S_IFMT == unix.S_IFIFO, err
}

// LogFlags adds the flags for what a node's log is like.
func LogFlags(c *cobra.Command, format, level *string) {
	c.Flags().StringVar(format, "log-format", daemon.LogFormats[0], "how the log is written: "+strings.Join(daemon.LogFormats, " or "))
	c.Flags().StringVar(level, "log-level", daemon.LogLevels[1], "the least important lines in the log: "+strings.Join(daemon.LogLevels, ", "))
}

// Amount returns the amount for a worker's configuration.
func (c *Credits) Amount() *worker.Amount {
	a := worker.Amount(c.Value)
	return &a
}
