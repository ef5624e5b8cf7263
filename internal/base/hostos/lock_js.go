package hostos

import (
	"errors"
	"os"
)

// TryLock fails, because a browser has no locks on files.
func TryLock(*os.File) error { return errors.ErrUnsupported }
