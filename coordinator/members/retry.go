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
// The seconds count from the first failure, so a long call is also repeated if it loses its connection.
func Patiently(ctx context.Context, call func() error) error {
	err := call()
	for failed := time.Now(); status.Code(err) == codes.Unavailable && time.Since(failed) <= timeout && retry.Pause(ctx, askPause); {
		err = call()
	}
	return err
}
