package hostos

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"gavel/internal/base/retry"
)

// maxLockPause limits the pause between two tries of Lock. The system's own wait for a lock cannot be cancelled.
const maxLockPause = 20 * time.Millisecond

// Lock is like TryLock, but waits while somebody else holds the lock. It tries at least once, and returns ErrLocked if ctx
// ends first.
func Lock(ctx context.Context, f *os.File) error {
	for pause := time.Millisecond; ; pause = min(2*pause, maxLockPause) {
		if err := TryLock(f); !errors.Is(err, ErrLocked) || !retry.Pause(ctx, pause) {
			return err
		}
	}
}

// LockFile opens or creates a file, and locks it until it is closed. If somebody else still holds the lock after timeout,
// which may be 0, the error wraps ErrLocked.
func LockFile(path string, perm fs.FileMode, timeout time.Duration) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, perm)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := Lock(ctx, f); err != nil {
		return nil, errors.Join(&fs.PathError{Op: "lock", Path: path, Err: err}, f.Close())
	}
	return f, nil
}
