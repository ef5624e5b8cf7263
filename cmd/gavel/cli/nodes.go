//go:build linux

package cli

import (
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"gavel/internal/node/daemon"
	"gavel/internal/protocol/amount"
)

// readyVariable is the name of an environment variable that gavel up sets for each node. It identifies the inherited
// pipe on which the node reports that it is ready.
//
// The node must check the variable before it writes to the pipe's descriptor. An older gavel up passes no such pipe
// when it restarts a node, and the descriptor may then belong to another file.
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
func (c *Credits) Amount() *amount.Amount {
	a := amount.Amount(c.Value)
	return &a
}
