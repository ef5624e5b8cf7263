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

// readyVariable is the environment variable that identifies the pipe through which a node tells gavel up that it is
// ready. The node must check it, because a node restarted by an older release inherits no such pipe, and the descriptor
// may then belong to something else.
const readyVariable = "GAVEL_READY_PIPE"

// AnnouncePipe returns the environment entry (NAME=VALUE) by which a child node recognises the pipe that it inherits.
func AnnouncePipe(pipe *os.File) (setting string, err error) {
	number, _, err := pipeNumber(pipe.Fd())
	return readyVariable + "=" + number, err
}

// TakePipe returns the inherited pipe that gavel up announced with AnnouncePipe, or nil if the descriptor is not that
// pipe. It hides the pipe and its environment variable from child processes.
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

// LogFlags adds the flags --log-format and --log-level for a node's log.
func LogFlags(c *cobra.Command, format, level *string) {
	c.Flags().StringVar(format, "log-format", daemon.LogFormats[0], "how the log is written: "+strings.Join(daemon.LogFormats, " or "))
	c.Flags().StringVar(level, "log-level", daemon.LogLevels[1], "the least important lines in the log: "+strings.Join(daemon.LogLevels, ", "))
}

// Amount returns the amount for a worker's configuration.
func (c *Credits) Amount() *worker.Amount {
	a := worker.Amount(c.Value)
	return &a
}
