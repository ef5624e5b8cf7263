//go:build linux

package supervisor

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// readyVariable is the name of an environment variable that gavel up sets for each node. It identifies the inherited
// pipe on which the node reports that it is ready.
//
// The node must check the variable before it writes to the pipe's descriptor. An older gavel up passes no such pipe
// when it restarts a node, and the descriptor may then belong to another file.
const readyVariable = "GAVEL_READY_PIPE"

// announcePipe returns the environment entry (NAME=VALUE) by which a child node recognises the pipe that it inherits.
func announcePipe(pipe *os.File) (setting string, err error) {
	number, _, err := pipeNumber(pipe.Fd())
	return readyVariable + "=" + number, err
}

// takePipe returns the inherited pipe that gavel up announced with AnnouncePipe, or nil if the descriptor is not that
// pipe. It hides the pipe and its environment variable from child processes.
func takePipe(descriptor uintptr) *os.File {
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
