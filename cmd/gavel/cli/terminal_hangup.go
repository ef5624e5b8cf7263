package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"gavel/internal/base/retry"
)

// Hangups returns a channel that gets a value for each SIGHUP, with which an operator asks a
// node to open its log file again. The system sends the same signal when a terminal is
// closed. What was started in one then ends, as always, by the returned context, unless it
// was started with nohup, or is tethered: a node of gavel up ends with gavel up, and cannot
// see whether that was started with nohup.
func Hangups(ctx context.Context, tethered bool) (context.Context, <-chan struct{}) {
	closes := !tethered && !signal.Ignored(syscall.SIGHUP) && inTerminal()
	signals, asked := make(chan os.Signal, 1), make(chan struct{}, 1)
	signal.Notify(signals, syscall.SIGHUP)
	ctx, end := context.WithCancel(ctx)
	go func() {
		defer signal.Stop(signals)
		defer end()
		for {
			select {
			case <-signals:
				if closes && !inTerminal() {
					return
				}
				retry.Wake(asked) // dropped if the one before is not done yet
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, asked
}

// inTerminal reports whether this process belongs to a terminal that is open.
func inTerminal() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NOCTTY, 0)
	if err != nil {
		return false
	}
	_ = terminal.Close() // nothing was read
	return true
}
