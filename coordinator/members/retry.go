package members

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/retry"
)

const (
	// timeout is how long to wait for a coordinator that does not answer, as it may be starting.
	timeout  = 3 * time.Second
	askPause = 200 * time.Millisecond
)

// Patiently makes a call to another coordinator, and retries for a few seconds while that coordinator is unavailable.
func Patiently(ctx context.Context, call func() error) error {
	for begun := time.Now(); ; {
		err := call()
		if status.Code(err) != codes.Unavailable || time.Since(begun) > timeout {
			return err
		}
		if !retry.Pause(ctx, askPause) {
			return err
		}
	}
}
