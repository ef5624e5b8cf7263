package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"gavel/internal/tools/bench/fleet"
	"gavel/internal/tools/bench/load"
)

const (
	// gateAim is how many times as long as the old gate the new one may take.
	gateAim = 2
	// gateWorkers execute nothing. They make up results, and sign them.
	gateWorkers = 4

	builtID = "00000000-0000-4000-8000-000000000001" // has all answers
	idleID  = "00000000-0000-4000-8000-000000000002" // has none, as with a warm output base
)

// gateBench times two programs' gates for the same build. The old program founds a farm and fills it, so both can check its rules.
// Each program then serves a copy of that farm, and is its client.
type gateBench struct {
	old, dir      string
	actions, runs int
}

// timedGate is one command line of gavel confirm.
type timedGate struct {
	name, program string
	args          []string
	checked       string // what it must report
	farmPID       int
	samples       []sample
}

// gateCommand prints the time of the gate as a ratio to that of an older program, and fails if that is more than the aim.
func gateCommand() runner {
	var g gateBench
	flag.StringVar(&g.old, "old", "", "the `PROGRAM` of the release to compare with")
	flag.StringVar(&g.dir, "dir", "", "keep the filled farm in `DIR`; for three days, a run with the same DIR only repeats the timing")
	flag.IntVar(&g.actions, "actions", 20_000, "actions of the build")
	flag.IntVar(&g.runs, "runs", 5, "timed runs of each gate")
	return func(ctx context.Context, f *farms) error {
		if g.old == "" || g.actions < 3 || g.runs < 1 {
			return errors.New("the benchmark needs -old PROGRAM, at least 3 -actions and at least 1 of -runs")
		}
		g.dir = filepath.Join(cmp.Or(g.dir, f.dir), fmt.Sprint(g.actions, "-actions"))
		for _, name := range []*string{&g.old, &g.dir, &f.gavel} { // the gates run in the workspace
			absolute, err := filepath.Abs(*name)
			if err != nil {
				return err
			}
			*name = absolute
		}
		if _, err := os.Stat(g.path("graph.json")); errors.Is(err, fs.ErrNotExist) {
			if err := g.fill(ctx, f); err != nil {
				return fmt.Errorf("filling a farm in %s: %w", g.dir, err)
			}
		}
		return g.measure(ctx, f)
	}
}

func (g gateBench) path(name string) string { return filepath.Join(g.dir, name) }

// fill runs the build on a new farm of the old program. It writes the graph last, so a directory with a graph is complete.
func (g gateBench) fill(ctx context.Context, f *farms) error {
	if err := os.MkdirAll(filepath.Dir(g.dir), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(g.dir, 0o755); err != nil {
		return fmt.Errorf("%w: an earlier run did not finish, so remove the directory", err)
	}
	defer f.stop()
	address, err := serveFarm(ctx, f, "fill", g.old, g.path("farm"), "--private", "--coordinators", "1", "--workers", "1")
	if err != nil {
		return err
	}
	if _, err := stopWorkers(g.path("farm"), 1); err != nil {
		return err
	}
	workers, err := fleet.Join(ctx, g.path("farm"), gateWorkers)
	if err != nil {
		return err
	}
	defer workers.Close()
	b := cppBuild(g.actions)
	if err := b.Run(ctx, address, builtID); err != nil {
		return err
	}
	spent, err := load.ProcessorTime(f.pid)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "the farm built %d actions in %.0f s of processor time\n", g.actions, spent.Seconds())
	if err := g.writeWorkspace(b); err != nil {
		return err
	}
	graph, err := printGraph(b)
	if err != nil {
		return err
	}
	return os.WriteFile(g.path("graph.json"), graph, 0o644)
}

// writeWorkspace writes the sources and the shipped file. Bazel 7 downloads no other output.
func (g gateBench) writeWorkspace(b load.Build) error {
	for name, text := range b.Files {
		if strings.HasPrefix(name, binDir) && name != shippedFile {
			continue
		}
		at := filepath.Join(g.path("workspace"), name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	return nil
}

func serveFarm(ctx context.Context, f *farms, name, program, dir string, flags ...string) (address string, _ error) {
	args := append([]string{"up", "--dir", dir, "--listen", "127.0.0.1:0"}, flags...)
	return f.serve(ctx, name+"-up", "^ready ", func(life context.Context) *exec.Cmd { return command(life, program, args...) })
}

// serveCopy has a program serve a copy of the filled farm, which so stays as the old program left it.
func (g gateBench) serveCopy(ctx context.Context, f *farms, name, program string) (address string, _ error) {
	if _, err := output(command(ctx, "cp", "-a", g.path("farm"), f.path(name))); err != nil {
		return "", err
	}
	if err := forgetPorts(filepath.Join(f.path(name), "up.json")); err != nil {
		return "", err
	}
	return serveFarm(ctx, f, name, program, f.path(name))
}

// forgetPorts makes gavel up pick new ports, so that two copies of a farm can run at once. The farm has one coordinator, so no peer needs them.
func forgetPorts(settingsFile string) error {
	raw, err := os.ReadFile(settingsFile)
	if err != nil {
		return err
	}
	var settings map[string]json.RawMessage
	if err := json.Unmarshal(raw, &settings); err != nil {
		return err
	}
	maps.DeleteFunc(settings, func(name string, _ json.RawMessage) bool { return strings.HasSuffix(name, "_ports") })
	if raw, err = json.Marshal(settings); err != nil {
		return err
	}
	return os.WriteFile(settingsFile, raw, 0o644)
}

func (g gateBench) measure(ctx context.Context, f *farms) error {
	if _, err := g.serveCopy(ctx, f, "old", g.old); err != nil {
		return err
	}
	old := &timedGate{
		name: "old gate", program: g.old, farmPID: f.pid,
		args: []string{"--strict", "--farm", f.path("old"), "--invocation", builtID}, checked: fmt.Sprintf("(%d answers", g.actions),
	}
	address, err := g.serveCopy(ctx, f, "new", f.gavel)
	if err != nil {
		return err
	}
	if err := (load.Build{}).Run(ctx, address, idleID); err != nil {
		return err
	}
	withGraph := func(name, id string, answers int) *timedGate {
		return &timedGate{
			name: name, program: f.gavel, farmPID: f.pid,
			args:    []string{"--farm", f.path("new"), "--invocation", id, "--graph", g.path("graph.json"), shippedFile},
			checked: fmt.Sprintf("from %d commands; %d answers", g.actions, answers),
		}
	}
	fresh := withGraph("new gate", builtID, g.actions)
	idle := withGraph("new gate, no answers", idleID, 0)
	gates := []*timedGate{old, fresh, idle}
	for round := range 1 + g.runs { // the first round fills the caches, and does not count
		for _, t := range gates {
			s, err := t.run(ctx, g.path("workspace"))
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "round %d, %s: %.2f s, and %.2f s of processor time\n", round, t.name, s.wall, s.processor)
			if round > 0 {
				t.samples = append(t.samples, s)
			}
		}
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%d actions\twall s\tratio\tprocessor s\tratio\n", g.actions)
	for _, t := range gates {
		fmt.Fprintf(table, "%s\t%.2f\t%.2f\t%.2f\t%.2f\n", t.name, median(t.samples, wall), t.ratio(old, wall), median(t.samples, processor), t.ratio(old, processor))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if fresh.ratio(old, wall) > gateAim {
		return fmt.Errorf("the new gate takes more than %d times as long as the old one", gateAim)
	}
	return nil
}

func (t *timedGate) ratio(to *timedGate, figure func(sample) float64) float64 {
	return median(t.samples, figure) / median(to.samples, figure)
}

// run times the gate, which must pass. The processor time is that of the client and of its farm.
func (t *timedGate) run(ctx context.Context, workspace string) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	c := command(ctx, t.program, append([]string{"confirm"}, t.args...)...)
	c.Dir = workspace
	before, err := load.ProcessorTime(t.farmPID)
	if err != nil {
		return sample{}, err
	}
	began := time.Now()
	said, err := output(c)
	took := time.Since(began)
	if err != nil {
		return sample{}, err
	}
	if !strings.Contains(said, t.checked) {
		return sample{}, fmt.Errorf("the %s says %q, want %q in it", t.name, said, t.checked)
	}
	after, err := load.ProcessorTime(t.farmPID)
	spent := after - before + c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	return sample{wall: took.Seconds(), processor: spent.Seconds()}, err
}
