package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"gavel/internal/farmdir"
	"gavel/internal/tools/bench/fleet"
	"gavel/internal/tools/bench/load"
)

// ceiling is the settings of bench ceiling.
type ceiling struct {
	lane     string
	inFlight int
	lasts    time.Duration
}

// capacity is what one cluster did with one number of workers.
type capacity struct {
	rate     float64   // settled builds a second
	millis   []float64 // of processor time for a build, by coordinator, the busiest first
	bids     float64   // of a build
	logBytes float64   // for a build, in one coordinator's packed log
}

func (c capacity) meanMillis() (mean float64) {
	for _, m := range c.millis {
		mean += m / float64(len(c.millis))
	}
	return mean
}

// ceilingCommand prints how many builds a cluster settles, and what each costs, for several numbers of workers.
func ceilingCommand() runner {
	var c ceiling
	flag.StringVar(&c.lane, "lane", "private", "the pool's `LANE`: private, rate or spot")
	flag.IntVar(&c.inFlight, "in-flight", 96, "builds that are under way at once")
	flag.DurationVar(&c.lasts, "for", 20*time.Second, "how long each cluster gets new builds")
	list := flag.String("workers", "10,100,1000", "the `NUMBERS` of workers, with commas")
	runs := flag.Int("runs", 1, "measurements with each number of workers; the one with the median rate counts")
	against := flag.String("against", "", "another gavel `PROGRAM`, which is measured too")
	metrics := flag.Int("metrics", 0, "the first `PORT` for the coordinators' metrics and profiles")
	return func(ctx context.Context, f *farms) error {
		var sizes []int
		for text := range strings.SplitSeq(*list, ",") {
			n, err := strconv.Atoi(text)
			if err != nil || n < 6 {
				return fmt.Errorf("-workers has %q: want numbers of at least 6", text)
			}
			sizes = append(sizes, n)
		}
		if !slices.Contains([]string{"private", "rate", "spot"}, c.lane) || c.inFlight < 1 || *runs < 1 {
			return errors.New("-lane must be private, rate or spot, and -in-flight and -runs at least 1")
		}
		programs := []string{f.gavel}
		f.metrics = *metrics
		if *against != "" {
			programs = append(programs, *against)
		}
		found := make([][]capacity, len(programs))
		for _, workers := range sizes {
			medians, err := c.medians(ctx, f, programs, workers, *runs)
			if err != nil {
				return err
			}
			for i := range programs {
				found[i] = append(found[i], medians[i])
			}
		}
		return printCeiling(programs, sizes, found)
	}
}

// medians lets the programs take turns, and returns the measurement with the median rate of each.
func (c ceiling) medians(ctx context.Context, f *farms, programs []string, workers, runs int) ([]capacity, error) {
	all := make([][]capacity, len(programs))
	for run := range runs {
		for i, program := range alternately(programs, run) {
			f.gavel = program
			name := fmt.Sprintf("ceiling-%d", i)
			got, err := c.measure(ctx, f, name, workers)
			if err != nil {
				return nil, fmt.Errorf("%s with %d workers: %w", program, workers, err)
			}
			if err := remove(f.path(name)); err != nil {
				return nil, err
			}
			all[i] = append(all[i], got)
		}
	}
	var medians []capacity
	for _, got := range all {
		slices.SortFunc(got, func(a, b capacity) int { return cmp.Compare(a.rate, b.rate) })
		medians = append(medians, got[(runs-1)/2])
	}
	return medians, nil
}

// measure starts a cluster and a fleet, and ends both. Processor time counts until the log has the last build and is packed.
func (c ceiling) measure(ctx context.Context, f *farms, name string, workers int) (got capacity, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.lasts+stepLimit)
	defer cancel()
	defer f.stop()
	farm, pool := f.path(name), "default"
	nodes, err := c.startCluster(ctx, f, name)
	if err != nil {
		return got, err
	}
	if c.lane == "rate" {
		pool = "rate"
	}
	all, err := fleet.Join(ctx, farm, workers)
	if err != nil {
		return got, err
	}
	defer all.Close()
	var builds int64
	var took time.Duration
	var spent [2][]time.Duration
	var logged [2]int64
	for i, lasts := range []time.Duration{0, c.lasts} { // the first round warms up
		began := time.Now()
		if builds, err = all.Load(pool, c.inFlight, lasts); err != nil {
			return got, err
		}
		took = time.Since(began)
		if err := all.AwaitLog(); err != nil {
			return got, err
		}
		if logged[i], err = packedLog(ctx, f.gavel, farm); err != nil {
			return got, err
		}
		for _, n := range nodes {
			t, err := load.ProcessorTime(n.PID)
			if err != nil {
				return got, err
			}
			spent[i] = append(spent[i], t)
		}
		fmt.Fprintf(os.Stderr, "%s: %d workers settled %d builds in %.1f s\n", name, workers, builds, took.Seconds())
	}
	got = capacity{bids: all.MeanBids(), rate: float64(builds) / took.Seconds(), logBytes: float64(logged[1]-logged[0]) / float64(builds)}
	for i := range nodes {
		got.millis = append(got.millis, 1000*(spent[1][i]-spent[0][i]).Seconds()/float64(builds))
	}
	slices.Sort(got.millis)
	slices.Reverse(got.millis)
	return got, nil
}

// startCluster runs gavel up, stops the one worker that it must have, and returns the coordinators.
func (c ceiling) startCluster(ctx context.Context, f *farms, name string) (coordinators []farmdir.Node, err error) {
	flags := []string{"--workers", "1", fmt.Sprint("--private=", c.lane == "private")}
	if f.metrics != 0 {
		flags = append(flags, "--metrics-listen", fmt.Sprint("127.0.0.1:", f.metrics))
	}
	if _, err := f.start(ctx, name, flags...); err != nil {
		return nil, err
	}
	return stopWorkers(f.path(name), 1)
}

// packedLog has the coordinators pack their logs, as they do every ten minutes, and returns the bytes of the first one.
func packedLog(ctx context.Context, gavel, farm string) (bytes int64, err error) {
	if _, err := output(command(ctx, gavel, "store", "gc", "--farm", farm)); err != nil {
		return 0, err
	}
	err = walk(farm+"/coordinator-1/tlog", func(_ string, info fs.FileInfo) error {
		if !info.IsDir() {
			bytes += info.Size()
		}
		return nil
	})
	return bytes, err
}

// printCeiling prints a row for each program and number of workers, and then the ratios.
func printCeiling(programs []string, sizes []int, found [][]capacity) error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "program\tworkers\tbuilds a second\tprocessor ms a build, by coordinator\tmean\tlog bytes a build\tbids a build")
	for i, program := range programs {
		for j, c := range found[i] {
			fmt.Fprintf(table, "%s\t%d\t%.1f\t%.2f\t%.2f\t%.0f\t%.1f\n", program, sizes[j], c.rate, c.millis, c.meanMillis(), c.logBytes, c.bids)
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if last := len(sizes) - 1; last > 0 {
		few, many := found[0][0], found[0][last]
		fmt.Printf("%d workers to %d: %.2f times the processor time (aim: at most 1.3), %.2f times the log\n",
			sizes[last], sizes[0], many.meanMillis()/few.meanMillis(), many.logBytes/few.logBytes)
	}
	for j := 0; len(programs) > 1 && j < len(sizes); j++ {
		fmt.Printf("%d workers: %.2f times the rate of %s\n", sizes[j], found[0][j].rate/found[1][j].rate, programs[1])
	}
	return nil
}
