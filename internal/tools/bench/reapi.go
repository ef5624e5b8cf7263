package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"gavel/internal/tools/bench/load"
)

// privateFarm has the flags of the farm that is measured. It builds each action three times.
var privateFarm = []string{"--private", "--workers", "4"}

// reapiCommand measures the server at an address, or else three private farms in turn.
func reapiCommand() runner {
	var o load.Options
	flag.StringVar(&o.Address, "address", "", "`HOST:PORT` of the server (default: farms of gavel up)")
	flag.IntVar(&o.PID, "pid", 0, "with -address: the server's process on this machine, whose processor time counts")
	flag.Float64Var(&o.Rebuilds, "rebuilds", 0, "with -address: how often the server builds each action again, on average")
	flag.IntVar(&o.InFlight, "in-flight", 50, "actions that run at once")
	flag.DurationVar(&o.For, "for", 15*time.Second, "how long the server is kept busy")
	flag.IntVar(&o.Files, "files", 10_000, "files of the large input tree")
	flag.StringVar(&o.Only, "only", "", fmt.Sprintf("measure only the `PART` with this name, such as %q", load.Throughput))
	return func(ctx context.Context, f *farms) error {
		if o.Address != "" {
			return load.Run(ctx, o)
		}
		full, sampled, direct := o, o, o
		full.Rebuilds = 2
		sampled.Rebuilds, sampled.Only, sampled.For = 0.1, load.Throughput, 2*o.For // longer, because few shifts are drawn
		direct.Only = load.Latency
		for _, farm := range []struct {
			name, title string
			flags       []string
			load.Options
		}{
			{"full", "Each action is built three times:", nil, full},
			{"sampled", "One action in twenty is built again:", []string{"--verify", "5%"}, sampled},
			{"direct", "Direct answers, before the verdict:", []string{"--direct"}, direct},
		} {
			if o.Only != "" && o.Only != farm.Only {
				continue
			}
			address, err := f.start(ctx, farm.name, append(farm.flags, privateFarm...)...)
			if err != nil {
				return err
			}
			fmt.Println(farm.title)
			farm.Address, farm.PID = address, f.pid
			if err := load.Run(ctx, farm.Options); err != nil {
				return err
			}
			f.stop()
		}
		return nil
	}
}
