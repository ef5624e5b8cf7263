//go:build unix

package hostos

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// NoFollow is the flag with which os.OpenFile refuses a symbolic link.
const NoFollow = syscall.O_NOFOLLOW

// ErrLocked says that somebody else holds a lock.
const ErrLocked = syscall.EWOULDBLOCK

// TryLock locks a file against other callers of TryLock until it is closed, or fails at once.
func TryLock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// CancelChildren sets up c so that cancelling its context also kills the processes that it has started.
func CancelChildren(c *exec.Cmd) {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
}

// EnableEscapes does nothing, because terminals understand ANSI escape sequences already.
func EnableEscapes(*os.File) {}

// Locked reports whether any process has an exclusive lock on a file.
func Locked(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}
