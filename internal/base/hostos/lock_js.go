package hostos

import (
	"errors"
	"os"
	"syscall"
)

// ErrLocked says that somebody else holds a lock.
const ErrLocked = syscall.EWOULDBLOCK

// TryLock fails, because a browser has no locks on files.
func TryLock(*os.File) error { return errors.ErrUnsupported }

// Locked is not supported, because only nodes need it.
func Locked(string) (bool, error) { return false, errors.ErrUnsupported }
