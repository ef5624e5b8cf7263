//go:build linux

package operate

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/node/daemon"
)

// hostNode runs a node until it is told to stop. SIGHUP makes the node reopen its log file. The node's condition is
// reported to systemd or, if tethered is true, to the gavel up that started it.
func hostNode(ctx context.Context, tethered bool, run func(context.Context, daemon.Host) error) error {
	return hostNodeUntil(ctx, ctx, tethered, run)
}

// hostNodeUntil is like hostNode, but with two ways to stop the node. When the context `told` ends, the node shuts down
// gracefully. When ctx ends, or the gavel up that started the node exits, it stops at once.
func hostNodeUntil(ctx, told context.Context, tethered bool, run func(context.Context, daemon.Host) error) error {
	manager := daemon.TakeSystemd()
	var up *os.File
	if tethered {
		up = cli.TakePipe(readyFD)
		var release context.CancelFunc
		ctx, release = tether(ctx)
		defer release()
	}
	ctx, reopen := cli.Hangups(ctx, tethered)
	sayStopping := sync.OnceFunc(func() { _ = manager.Stopping() }) // the manager notices the end in any case
	defer context.AfterFunc(ctx, sayStopping)()
	defer context.AfterFunc(told, sayStopping)()
	started := false
	return withBallast(func() error {
		return run(ctx, daemon.Host{Version: cli.ReadVersion().Version, Reopen: reopen, Leave: told.Done(), Tell: func(c daemon.Condition, sentence string) {
			if up != nil && c == daemon.Starting {
				fmt.Fprintln(up, sentence) // fails if up has ended, and then this node ends too
			}
			if c == daemon.Starting && !started {
				_ = manager.Starting(sentence) // the next sentence tries again
				return
			}
			say := manager.Status
			if !started {
				say = manager.Ready
			}
			if say(sentence) == nil { // otherwise the next sentence tries again, and systemctl status says what is missing
				started = true
			}
			if up != nil && c == daemon.Ready {
				fmt.Fprintln(up) // an empty line says that this node does its part
				_ = up.Close()
				up = nil
			}
		}})
	})
}

// daemonFlags are the flags that coordinator and worker share.
type daemonFlags struct {
	log   daemon.Log
	watch daemon.Watch
}

func (d *daemonFlags) add(c *cobra.Command) {
	f := c.Flags()
	if f.Lookup("log-file") == nil {
		f.StringVar(&d.log.Path, "log-file", "", "write a line for each event to this `FILE`; - is standard error")
	}
	cli.LogFlags(c, &d.log.Format, &d.log.Level)
	f.StringVar(&d.watch.Listen, "metrics-listen", "", "answer HTTP requests for /metrics, /healthz, /readyz and /debug/pprof/ on `HOST:PORT`")
	f.BoolVar(&d.watch.Remote, "metrics-remote", false, "allow an address for --metrics-listen that other machines reach")
}

// apply writes the flags that were given into a node's configuration.
func (d *daemonFlags) apply(c *cobra.Command, format, level, listen *string, remote *bool) error {
	for _, f := range []struct {
		name     string
		from, to *string
	}{{"log-format", &d.log.Format, format}, {"log-level", &d.log.Level, level}, {"metrics-listen", &d.watch.Listen, listen}} {
		if c.Flags().Changed(f.name) {
			*f.to = *f.from
		}
	}
	if c.Flags().Changed("metrics-remote") {
		*remote = d.watch.Remote
	}
	for _, err := range []error{daemon.Log{Format: *format, Level: *level}.Validate(), daemon.Watch{Listen: *listen, Remote: *remote}.Validate()} {
		if err != nil {
			return cli.Refused(err)
		}
	}
	return nil
}
