// Package load measures a server of the Remote Execution API v2: how many actions it executes a
// second, how long one takes, what moving blobs costs. It knows nothing of the server but its
// address, so that different ones can be compared. Each metric stands beside a limit that is measured
// in the same run, on the same machine: bare sandboxes by bubblewrap, fork and exec, SHA-256 and
// loopback, tar.
package load

import (
	"context"
	"fmt"
	"os"
	"text/tabwriter"
	"time"

	"gavel/cas/grpctuning"
)

// Options say which server is measured, and how.
type Options struct {
	Address  string
	PID      int           // of the server on this machine, whose processor time counts with that of its children; 0 for none
	Rebuilds float64       // how often the server builds each action again, on average
	InFlight int           // actions that run at once
	For      time.Duration // how long the server is kept busy
	Files    int           // of the large input tree
	Only     string        // the one part that is measured, such as Throughput
	Actions  int           // if set, nothing is measured: so many small actions run, each with an output of its own
}

// The parts that callers measure alone.
const (
	Throughput = "many actions at once"
	Latency    = "one after the other"
)

func init() { grpctuning.Install() }

// row is one metric with its limit.
type row struct {
	metric, limit string
	value, of     float64
	unit          string
}

// Run prints the table of metrics.
func Run(ctx context.Context, o Options) error {
	c, err := dial(o.Address)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	if o.Actions > 0 {
		return exactly(ctx, c, o)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "figure\tvalue\tlimit\tvalue\tratio")
	for _, part := range []struct {
		name    string
		measure func(context.Context, *client, Options) ([]row, error)
	}{{"sandboxes", sandboxes}, {Throughput, throughput}, {"coordinators", measureCoordinatorCPU}, {Latency, latency}, {"blobs", transfers}, {"many files", manyFiles}} {
		if o.Only != "" && o.Only != part.name {
			continue
		}
		fmt.Fprintln(os.Stderr, "measuring", part.name)
		rows, err := part.measure(ctx, c, o)
		if err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		for _, r := range rows {
			fmt.Fprintf(table, "%s\t%.4g %s\t%s\t%.4g %s\t%.2f\n", r.metric, r.value, r.unit, r.limit, r.of, r.unit, r.value/r.of)
		}
	}
	return table.Flush()
}
