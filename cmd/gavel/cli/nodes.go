//go:build linux

package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"gavel/internal/node/daemon"
	"gavel/internal/protocol/creditamount"
)

// LogFlags adds the flags --log-format and --log-level for a node's log.
func LogFlags(c *cobra.Command, format, level *string) {
	c.Flags().StringVar(format, "log-format", daemon.LogFormats[0], "how the log is written: "+strings.Join(daemon.LogFormats, " or "))
	c.Flags().StringVar(level, "log-level", daemon.LogLevels[1], "the least important lines in the log: "+strings.Join(daemon.LogLevels, ", "))
}

// Amount returns the amount for a worker's configuration.
func (c *Credits) Amount() *creditamount.Amount {
	a := creditamount.Amount(c.Value)
	return &a
}

// NodeFlags are the flags that coordinator and worker share.
type NodeFlags struct {
	Log   daemon.Log
	watch daemon.Watch
}

func (d *NodeFlags) Add(c *cobra.Command) {
	f := c.Flags()
	if f.Lookup("log-file") == nil {
		f.StringVar(&d.Log.Path, "log-file", "", "write a line for each event to this `FILE`; - is standard error")
	}
	LogFlags(c, &d.Log.Format, &d.Log.Level)
	f.StringVar(&d.watch.Listen, "metrics-listen", "", "answer HTTP requests for /metrics, /healthz, /readyz and /debug/pprof/ on `HOST:PORT`")
	f.BoolVar(&d.watch.Remote, "metrics-remote", false, "allow an address for --metrics-listen that other machines reach")
}

// Apply writes the flags that were given into a node's configuration.
func (d *NodeFlags) Apply(c *cobra.Command, format, level, listen *string, remote *bool) error {
	for _, f := range []struct {
		name     string
		from, to *string
	}{{"log-format", &d.Log.Format, format}, {"log-level", &d.Log.Level, level}, {"metrics-listen", &d.watch.Listen, listen}} {
		if c.Flags().Changed(f.name) {
			*f.to = *f.from
		}
	}
	if c.Flags().Changed("metrics-remote") {
		*remote = d.watch.Remote
	}
	for _, err := range []error{daemon.Log{Format: *format, Level: *level}.Validate(), daemon.Watch{Listen: *listen, Remote: *remote}.Validate()} {
		if err != nil {
			return Refused(err)
		}
	}
	return nil
}

func TetherFlag(c *cobra.Command, on *bool) {
	c.Flags().BoolVar(on, "tethered", false, "stop when standard input ends")
	if err := c.Flags().MarkHidden("tethered"); err != nil {
		panic(err) // this happens only if the flag does not exist
	}
}
