// Command reapi measures a server of the Remote Execution API v2: how many actions it executes a
// second, how long one takes, what moving blobs costs. It knows nothing of the server but its
// address, so that different ones can be compared. Each metric stands beside a limit that is measured
// in the same run, on the same machine: bare sandboxes by bubblewrap, fork and exec, SHA-256 and
// loopback, tar. `make bench-reapi` starts a private farm for it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"
	"time"

	"gavel/cas/flow"
	"gavel/sandbox/native"
)

// options are the command line.
type options struct {
	address  string
	pid      int
	rebuilds float64
	flight   int
	span     time.Duration
	files    int
	only     string
	actions  int
}

func init() { flow.Install() }

func main() {
	native.MaybeInit()
	var o options
	flag.StringVar(&o.address, "address", "127.0.0.1:7300", "`HOST:PORT` of the server")
	flag.IntVar(&o.pid, "pid", 0, "process of the server, on this machine, whose processor time counts, with that of its children; 0: none")
	flag.Float64Var(&o.rebuilds, "rebuilds", 0, "how often the server builds each action again, on average")
	flag.IntVar(&o.flight, "in-flight", 50, "actions that run at once")
	flag.DurationVar(&o.span, "for", 15*time.Second, "how long the server is kept busy")
	flag.IntVar(&o.files, "files", 10_000, "files of the large input tree")
	flag.StringVar(&o.only, "only", "", "measure only the `PART` with this name, such as \"many actions at once\"")
	flag.IntVar(&o.actions, "actions", 0, "measure nothing, and execute so many small actions, each with an output of its own")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "reapi:", err)
		os.Exit(1)
	}
}

// row is one metric with its limit.
type row struct {
	metric, limit string
	value, of     float64
	unit          string
}

func run(ctx context.Context, o options) error {
	c, err := dial(o.address)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	if o.actions > 0 {
		return exactly(ctx, c, o)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "figure\tvalue\tlimit\tvalue\tratio")
	for _, part := range []struct {
		name    string
		measure func(context.Context, *client, options) ([]row, error)
	}{{"sandboxes", sandboxes}, {"many actions at once", throughput}, {"coordinators", measureCoordinatorCPU}, {"one after the other", latency}, {"blobs", transfers}, {"many files", manyFiles}} {
		if o.only != "" && o.only != part.name {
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
