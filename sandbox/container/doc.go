// Package container has the code that all container runners share. It prepares the files of a run, creates the
// instructions for the container's PID 1, interprets PID 1's report, and kills a container if its engine does not. It
// starts no container and knows no engine, runtime or image.
//
// All files that it creates are in one directory, a Place, which belongs to one runner at a time. A runner that takes a
// Place removes the leftovers of a killed worker.
package container

import (
	"fmt"

	"gavel/sandbox"
)

// Unavailable wraps err as an error of the sandbox, not of the command.
func Unavailable(err error) error { return fmt.Errorf("%w: %w", sandbox.ErrUnavailable, err) }

// Refuse returns an error for a Spec that no container runner will run.
func Refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", sandbox.ErrRefused, fmt.Sprintf(format, args...))
}
