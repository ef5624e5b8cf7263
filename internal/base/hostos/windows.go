//go:build windows

package hostos

import (
	"errors"
	"math"
	"os"
	"os/exec"

	"golang.org/x/sys/windows"
)

// NoFollow is the flag with which os.OpenFile opens a symbolic link itself, which has no content.
const NoFollow = windows.O_FILE_FLAG_OPEN_REPARSE_POINT

// ErrLocked says that somebody else holds a lock.
const ErrLocked = windows.ERROR_LOCK_VIOLATION

// TryLock locks a file against other callers of TryLock until it is closed, or fails at once. Windows
// lets no other handle read a locked byte, so the byte is far behind the file's end.
func TryLock(f *os.File) error {
	const how = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, &windows.Overlapped{OffsetHigh: math.MaxInt32})
}

// CancelChildren does nothing: on Windows the end of a command's context ends only its own process.
func CancelChildren(*exec.Cmd) {}

// EnableEscapes makes a console understand ANSI escape sequences. Other files stay as they are.
func EnableEscapes(f *os.File) {
	var mode uint32
	if console := windows.Handle(f.Fd()); windows.GetConsoleMode(console, &mode) == nil {
		_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // every Windows that Go supports has it
	}
}

// Locked is not supported, because only nodes need it.
func Locked(string) (bool, error) { return false, errors.ErrUnsupported }
