package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/internal/base/atomicdir"
)

// interruptGrace is how long an interrupted command may take to end by itself, with its own message.
const interruptGrace = 2 * time.Second

// These are the phases of an interruptible command. It leaves the first one at most once.
const (
	preparing int32 = iota
	finishing
	abandoned
)

type phaseKey struct{}

// Interruptible makes the first Ctrl-C end a command with status 130, even if the command is in code that does not
// watch its context. The command is then left running, and the caller must end the process. So until the command calls
// Finishing, it may write only whole files in one step, and below atomicdir.Scratch.
func Interruptible(c *cobra.Command) {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx, phase := c.Context(), new(atomic.Int32)
		c.SetContext(context.WithValue(ctx, phaseKey{}, phase))
		ended := make(chan error, 1)
		go func() { ended <- run(c, args) }()
		interrupted := &Exit{Code: client.ExitInterrupted, Err: errors.New("interrupted")}

		var err error
		select {
		case err = <-ended:
		case <-ctx.Done():
			select {
			case err = <-ended:
			case <-time.After(interruptGrace):
				if phase.CompareAndSwap(preparing, abandoned) {
					atomicdir.RemoveScratch()
					return interrupted
				}
				err = <-ended
			}
		}
		if err != nil && Interrupted(ctx.Err()) && phase.Load() == preparing && StatusOf(err) != client.ExitInterrupted {
			return interrupted // the error is only a consequence, such as that of a git that was killed
		}
		return err
	}
}

// Finishing tells Interruptible that the command begins to write its results, and must end by itself. If the command
// was abandoned already, Finishing returns an error, and the command must write nothing.
func Finishing(ctx context.Context) error {
	phase, ok := ctx.Value(phaseKey{}).(*atomic.Int32)
	if ok && !phase.CompareAndSwap(preparing, finishing) && phase.Load() == abandoned {
		return ctx.Err()
	}
	return nil
}
