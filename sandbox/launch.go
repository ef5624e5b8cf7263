package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// These are the exit codes of a command that could not be started. Shells use
// the same codes.
const (
	ExitNotExecutable = 126
	ExitNotFound      = 127
)

// LaunchFailure returns the exit code and the last log line of a command that could not be
// started. err is the error from starting argv0. Every runner uses LaunchFailure, so that a missing
// command looks the same everywhere.
func LaunchFailure(argv0 string, err error) (exitCode int, logLine string) {
	if errors.Is(err, fs.ErrNotExist) {
		if strings.Contains(argv0, "/") {
			return ExitNotFound, fmt.Sprintf("gavel: %s: not found in the sandbox. If the file exists, the interpreter in its first line is missing. "+
				"A script that was saved on Windows has a carriage return after the interpreter's name\n", argv0)
		}
		return ExitNotFound, fmt.Sprintf("gavel: %s: command not found in the sandbox\n", argv0)
	}
	return ExitNotExecutable, fmt.Sprintf("gavel: %s: cannot be executed: %v\n", argv0, err)
}
