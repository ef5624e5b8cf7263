package supervisor

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"gavel/internal/base/retry"
)

// Hangups returns a channel that receives a value for each SIGHUP. An operator sends that signal to make a node reopen
// its log file.
//
// The system also sends SIGHUP when a terminal is closed. If the process was started in that terminal, the returned
// context is then cancelled. This does not apply under nohup, or if tethered is true. A tethered node was started by
// gavel up and ends with it, and cannot see whether gavel up runs under nohup.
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
