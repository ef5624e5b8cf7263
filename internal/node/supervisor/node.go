//go:build linux

package supervisor

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"gavel/internal/node/daemon"
)

// RunNode runs a node until it is told to stop. When the context `told` ends, the node shuts down gracefully. When ctx
// ends, or the gavel up that started the node exits, it stops at once.
//
// SIGHUP makes the node reopen its log file. The node's condition is reported to systemd or, if tethered is true, to
// the gavel up that started it.
func RunNode(ctx, told context.Context, tethered bool, version string, run func(context.Context, daemon.Host) error) error {
	manager := daemon.TakeSystemd()
	var up *os.File
	if tethered {
		up = takePipe(readyFD)
		var release context.CancelFunc
		ctx, release = tether(ctx)
		defer release()
	}
	ctx, reopen := Hangups(ctx, tethered)
	sayStopping := sync.OnceFunc(func() { _ = manager.Stopping() }) // the manager notices the end in any case
	defer context.AfterFunc(ctx, sayStopping)()
	defer context.AfterFunc(told, sayStopping)()
	started := false
	var say func(string)
	if up != nil {
		say = func(sentence string) { fmt.Fprintln(up, sayMark+strings.ReplaceAll(sentence, "\n", " ")) }
	}
	return withBallast(func() error {
		return run(ctx, daemon.Host{Version: version, Reopen: reopen, Leave: told.Done(), Say: say, Tell: func(c daemon.Condition, sentence string) {
			if up != nil && c == daemon.Starting {
				fmt.Fprintln(up, sentence) // fails if up has ended, and then this node ends too
			}
			if c == daemon.Starting && !started {
				_ = manager.Starting(sentence) // the next sentence tries again
				return
			}
			notify := manager.Status
			if !started {
				notify = manager.Ready
			}
			if notify(sentence) == nil { // otherwise the next sentence tries again, and systemctl status says what is missing
				started = true
			}
			if up != nil && c == daemon.Ready {
				fmt.Fprintln(up) // an empty line says that this node does its part
			}
		}})
	})
}
