// Command bench runs gavel's benchmarks, on farms of gavel up that it starts and ends itself.
// docs/reference/PERFORMANCE.md has their figures.
//
//	bench figures     the Go benchmarks of each promised figure, as one table
//	bench builds      builds of Bazel on farms, as ratios to the same builds without a farm
//	bench start       the time from gavel submit to the command's start, with an auction
//	bench reapi       executions a second, latency and transfers of a server of the Remote Execution API
//	bench profile     where the processor time of a busy farm goes
//	bench footprint   what a load leaves on a coordinator's disk
//	bench ceiling     builds a second that a cluster settles, and their cost, with 10 to 1,000 workers
//	bench gate        the time of gavel confirm for a large build, as a ratio to that of an older release
//	bench warm        gavel run without root after a change of one line, as a ratio to a cold run
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"

	"gavel/sandbox/native"
)

// runner runs a benchmark. The farms that it leaves running are ended afterwards.
type runner func(context.Context, *farms) error

// commands define their flags, and return what runs once these are parsed.
var commands = map[string]func() runner{
	"figures":   figuresCommand,
	"builds":    buildsCommand,
	"start":     startCommand,
	"reapi":     reapiCommand,
	"profile":   profileCommand,
	"footprint": footprintCommand,
	"ceiling":   ceilingCommand,
	"gate":      gateCommand,
	"warm":      warmCommand,
}

func main() {
	native.MaybeInit()
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintf(os.Stderr, "bench: the first argument must be one of %v\n", slices.Sorted(maps.Keys(commands)))
		os.Exit(2)
	}
	gavel := flag.String("gavel", "bin/gavel", "the `PROGRAM` that is measured")
	benchmark := commands[os.Args[1]]()
	flag.CommandLine.Parse(os.Args[2:]) // it exits on an error
	// The Makefile sets GOGC for the compiler. The other two would name the user's own farm.
	for _, name := range []string{"GOGC", "GAVEL_FARM", "GAVEL_KEY"} {
		os.Unsetenv(name)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	switch err := run(ctx, *gavel, benchmark); {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintln(os.Stderr, "bench: interrupted")
		os.Exit(130)
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, gavel string, benchmark runner) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("%q is not a flag: -h lists the flags", flag.Arg(0))
	}
	if _, err := exec.LookPath(gavel); err != nil {
		return fmt.Errorf("%w: run make build", err)
	}
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	f := &farms{gavel: gavel, dir: dir, addresses: map[string]string{}}
	defer func() {
		if err != nil && ctx.Err() == nil && f.pid != 0 {
			err = fmt.Errorf("%w\nThe farms and their logs stay in %s", err, dir)
		} else {
			err = errors.Join(err, remove(dir))
		}
	}()
	defer f.stop()
	return benchmark(ctx, f)
}

// remove deletes a directory in which Bazel and workers have made directories read-only.
func remove(dir string) error {
	_, err := output(exec.Command("chmod", "-R", "u+w", dir))
	return errors.Join(err, os.RemoveAll(dir))
}
