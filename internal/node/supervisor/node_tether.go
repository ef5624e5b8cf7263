//go:build linux

package supervisor

import (
	"context"
	"io"
	"os"
	"syscall"
)

// A node of `gavel up` is tethered. Its standard input is a pipe that `up` holds open, so the
// node stops when `up` has ended for any reason. Each node also holds the lock of the farm's
// nodes, so a new `up` waits until the last of them has ended. Through another pipe it says
// that it is ready.

// The file descriptors that a node inherits from the gavel up that starts it.
const (
	nodesLockFD = 3 // the lock
	readyFD     = 4 // the pipe on which a node reports that it is ready; an older gavel up has none
)

// tether returns a context that ends when standard input ends.
func tether(ctx context.Context) (context.Context, context.CancelFunc) {
	syscall.CloseOnExec(nodesLockFD) // it may not pass to processes that this node starts
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // after an error the node stops too
		cancel()
	}()
	return ctx, cancel
}
