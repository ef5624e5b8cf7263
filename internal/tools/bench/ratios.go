package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// options are the flags of bench builds.
type options struct {
	ways                []way // local is the first
	builds              []build
	runs, warm, workers int
	metrics             int
	actions             int // of the way gavel-bazel
	keep                bool
	against             string        // another program, whose farms take turns with those of -gavel
	trip                time.Duration // between the coordinators' site and the other; 0 for one machine
}

// buildsCommand times builds of Bazel, and prints each as a ratio to the same build without a farm.
// All farms run at once and the ways take turns, so a machine whose speed drifts slows all of them alike.
// It fails if a build is wrong, cached or not confirmed, and never because an aim is missed.
func buildsCommand() runner {
	o := options{ways: ways, builds: builds}
	choice(&o.ways, "ways")
	choice(&o.builds, "builds")
	flag.IntVar(&o.runs, "runs", 5, "timed runs of each build in each way")
	flag.IntVar(&o.warm, "warm", 2, "runs before these, which warm Bazel and the farms")
	flag.IntVar(&o.workers, "workers", 4, "workers of a private farm")
	flag.IntVar(&o.actions, "actions", manyActions, "short actions in the build of the way gavel-bazel")
	flag.BoolVar(&o.keep, "keep", false, "afterwards keep the farms and Bazel up for profiling, until Ctrl-C")
	flag.StringVar(&o.against, "against", "", "also time each way with this `PROGRAM`, such as the last release, and print the ratios to it")
	flag.IntVar(&o.metrics, "metrics", 0, "the nodes serve metrics and profiles from this `PORT` on, 100 ports for each farm")
	flag.DurationVar(&o.trip, "rtt", 0, "put workers, proxies and Bazel at another site, and time each run with a round trip of 2ms and of this `TIME` (needs root and socat)")
	return func(ctx context.Context, f *farms) (err error) {
		if o.trip != 0 && o.trip <= shortTrip {
			return fmt.Errorf("-rtt must be more than %v", shortTrip)
		} else if o.trip != 0 {
			if f.line, err = newLine(ctx, f); err != nil {
				return fmt.Errorf("making two sites: %w", err)
			}
		}
		o.ways = append([]way{local}, o.ways...)
		f.workers, f.metrics = o.workers, o.metrics
		return timeBuilds(ctx, f, o)
	}
}

// choice defines a flag that narrows a list to the named elements.
func choice[T fmt.Stringer](list *[]T, name string) {
	all := *list
	flag.Func(name, fmt.Sprintf("only these `NAMES`, with commas, of %v", all), func(text string) (err error) {
		*list, err = choose(all, text)
		return err
	})
}

func choose[T fmt.Stringer](all []T, text string) ([]T, error) {
	names := strings.Split(text, ",")
	for _, name := range names {
		if !slices.ContainsFunc(all, func(x T) bool { return x.String() == name }) {
			return nil, fmt.Errorf("%q is not one of %v", name, all)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !slices.Contains(names, x.String()) }), nil
}

func timeBuilds(ctx context.Context, f *farms, o options) (err error) {
	o.ways = slices.DeleteFunc(o.ways, func(w way) bool { return !slices.ContainsFunc(o.builds, w.runs) })
	switch {
	case o.runs < 1 || o.actions < 1 || o.warm < 0:
		return errors.New("-runs and -actions must be at least 1, and -warm must be at least 0")
	case len(o.ways) == 1:
		return errors.New("none of the chosen ways runs the chosen builds: the way \"priced\" runs only the build \"wide\", \"auction\" only \"chain\", \"gavel-bazel\" only \"many\", and \"rate\" runs only \"c\", \"many\" and \"chain\"")
	}
	if at := slices.IndexFunc(o.ways, func(w way) bool { return w.name == oneLine.name }); at >= 0 {
		o.ways = slices.Delete(o.ways, at, at+1)
		if f.line == nil {
			err = timeOneLine(ctx, f, o)
		} else if len(o.ways) == 1 {
			err = errors.New("the way gavel-bazel and -rtt do not go together")
		}
		if err != nil || len(o.ways) == 1 {
			return err
		}
		fmt.Println()
	}
	for _, program := range []string{"bazel", "cc", "c++", "openssl"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w: install Debian's bazel-bootstrap, g++ and openssl", err)
		}
	}
	f.line.setTrip(o.trip) // from the first packet on: see measureNear
	files := sources()
	if i := slices.IndexFunc(o.builds, func(b build) bool { return b.name == "abseil" }); i >= 0 {
		if o.builds[i].actions, err = addAbseil(ctx, files); err != nil {
			return fmt.Errorf("getting Abseil: %w", err)
		}
	}
	doors, err := o.openWays(ctx, f)
	if err != nil {
		return err
	}
	ws, err := newWorkspace(f.dir, files, doors, f.line)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ws.shutdown()) }()
	got, err := measure(ctx, o, ws, doors)
	if err != nil {
		return err
	}
	if f.line == nil {
		err = got.print(os.Stdout)
	} else {
		err = measureNear(ctx, o, ws, doors, got)
	}
	if err != nil || !o.keep {
		return err
	}
	fmt.Printf("\nThe farms and Bazel stay up until Ctrl-C, or kill %d. To build again:\n  cd %s\n", os.Getpid(), ws.dir)
	program, err := filepath.Abs(f.gavel)
	if err != nil {
		return err
	}
	for _, w := range o.ways[1:] {
		fmt.Printf("  date +%%s%%N >salt; bazel build --config=%s //:%s; %s confirm --farm %s --key %s\n",
			w, o.builds[len(o.builds)-1], program, filepath.Join(f.dir, w.farm), filepath.Join(f.dir, w.name+".key"))
	}
	<-ctx.Done()
	return nil
}

// openWays starts the farms of all ways. With -against, each way is followed by the same way on a farm of that program.
func (o *options) openWays(ctx context.Context, f *farms) (doors map[string]door, err error) {
	other, err := f.beside(o.against)
	if err != nil {
		return nil, err
	}
	doors, chosen := map[string]door{}, o.ways[1:]
	o.ways = []way{local}
	open := func(f *farms, w way) {
		if err == nil {
			o.ways = append(o.ways, w)
			if doors[w.name], err = f.open(ctx, w); err != nil {
				err = fmt.Errorf("way %s: %w", w, err)
			}
		}
	}
	for _, w := range chosen {
		open(f, w)
		if o.against != "" {
			open(other, w.earlier())
		}
	}
	return doors, err
}

// measureNear runs the builds again with the short round trip, and prints what the longer one has added. The longer
// one comes first, because gRPC keeps the windows of the fastest line that a connection has had, and TCP's BBR keeps
// the shortest round trip for 10 s. A line that grows longer would measure only that.
func measureNear(ctx context.Context, o options, ws *workspace, doors map[string]door, far results) (err error) {
	var copySeconds float64
	if slices.ContainsFunc(o.builds, func(b build) bool { return b.name == "large" }) {
		if copySeconds, err = ws.line.copySeconds(ctx, largeBytes); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "a plain copy takes %.1f s\n", copySeconds)
	}
	ws.line.setTrip(shortTrip)
	o.ways, o.warm = o.ways[1:], 0
	near, err := measure(ctx, o, ws, doors)
	if err != nil {
		return err
	}
	for _, b := range o.builds { // a local build does not use the line
		at := cell{local.name, b.name}
		near[at] = far[at]
		delete(far, at)
	}
	if err := near.print(os.Stdout); err != nil {
		return err
	}
	if err := printDistant(os.Stdout, near, far, o.trip, copySeconds); err != nil || o.against == "" {
		return err
	}
	fmt.Printf("\nAt a round trip of %v:\n", o.trip)
	return far.printAgainst(os.Stdout)
}

// measure runs each build in each way, round after round. Rounds up to 0 are not counted. The
// first is only local: Bazel starts in it and analyses the builds.
func measure(ctx context.Context, o options, ws *workspace, doors map[string]door) (results, error) {
	got, billed, needs := results{}, map[string]bool{}, map[string]float64{}
	if c := builds[0]; slices.ContainsFunc(o.ways, func(w way) bool { return w.billed && w.runs(c) }) && o.builds[0].name == c.name {
		seconds, err := compilerSeconds(ctx, ws.dir)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(os.Stderr, "the compiler needs %.1f s of processor time\n", seconds)
		needs[c.name] = seconds
	}
	for round := -o.warm; round <= o.runs; round++ {
		label := "warming"
		if round > 0 {
			label = fmt.Sprintf("run %d of %d", round, o.runs)
		}
		for _, b := range o.builds {
			for _, w := range inTurn(o.ways, round) {
				if !w.runs(b) || round == -o.warm && w.name != local.name {
					continue
				}
				began := time.Now()
				s, err := ws.build(ctx, b, w, round > 0)
				if err == nil && w.name != local.name && !w.sampled {
					s.confirm, err = doors[w.name].confirm(ctx, began)
				}
				if err == nil && w.billed {
					s.paid, s.worked, err = doors[w.name].bills(ctx, w.name, billed, round > 0, needs[b.name])
				}
				if err != nil {
					return nil, fmt.Errorf("build %s, way %s: %w", b, w, err)
				}
				fmt.Fprintf(os.Stderr, "%s: %s, %s: %.1f s\n", label, b, w, s.wall)
				at := (cell{w.name, b.name})
				if round > 0 {
					got[at] = append(got[at], s)
				}
			}
		}
	}
	return got, nil
}

// inTurn returns the order of the ways in a round. A build is slowed by what the one before it has left to do, such as
// writing files. So in every other round, a way of -against runs before the way that it is compared with.
func inTurn(ways []way, round int) []way {
	ways = slices.Clone(ways)
	for i := 1; round%2 == 0 && i < len(ways); i++ {
		if ways[i].name == ways[i-1].earlier().name {
			ways[i-1], ways[i] = ways[i], ways[i-1]
		}
	}
	return ways
}

// alternately yields the programs with their indexes, and in every other round the last one first, for the reason of inTurn.
func alternately[T any](programs []T, round int) iter.Seq2[int, T] {
	if round%2 == 0 {
		return slices.Backward(programs)
	}
	return slices.All(programs)
}
