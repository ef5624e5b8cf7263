package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"text/tabwriter"
	"time"
	"uuid"
)

// This file times gavel bazel. It is compared with a proxy and the gate by hand, and with Bazel alone if there is nothing to do.

const (
	oneLineAim     = 1.1 // as a ratio to the proxy and the gate by hand
	idleAimSeconds = 2   // on top of Bazel's own time
)

// oneLineTimes has the samples of the four commands that take turns.
type oneLineTimes struct{ byHand, oneLine, idleBazel, idleOneLine []sample }

// oneLineBench is a workspace with one target, and a team's access to a farm. All its commands share a Bazel server and a configuration.
type oneLineBench struct {
	ws   *workspace
	door door
	build
}

// timeOneLine builds so many short actions side by side, and prints both figures.
func timeOneLine(ctx context.Context, f *farms, o options) (err error) {
	if _, err := exec.LookPath("bazel"); err != nil {
		return fmt.Errorf("%w: install Debian's bazel-bootstrap", err)
	}
	b := oneLineBench{build: build{name: "many", actions: o.actions + 1, want: func(salt string) string { return numbered(o.actions, salt+"%d\n") }}}
	if b.door, err = f.open(ctx, oneLine); err != nil {
		return err
	}
	if b.door.gavel, err = exec.LookPath(b.door.gavel); err != nil {
		return err
	}
	if b.door.gavel, err = filepath.Abs(b.door.gavel); err != nil { // it runs in the workspace
		return err
	}
	files := map[string]string{"WORKSPACE": "", "BUILD": sideBySide(b.name, o.actions)}
	if b.ws, err = newWorkspace(f.path(oneLine.name), files, map[string]door{oneLine.name: b.door}, nil); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.ws.shutdown()) }()
	var times oneLineTimes
	for round := -o.warm; round <= o.runs; round++ { // Bazel starts and analyses in the first round, so that one is never counted
		into := &times
		if round <= 0 {
			into = new(oneLineTimes)
		}
		if err := b.round(ctx, into, round > 0); err != nil {
			return err
		}
	}
	return times.print(os.Stdout, o.actions)
}

// round runs each of the four commands once.
func (b oneLineBench) round(ctx context.Context, times *oneLineTimes, timed bool) error {
	for _, turn := range []struct {
		name string
		run  func(context.Context) (said []byte, _ error)
		idle bool
		into *[]sample
	}{
		{"a proxy and the gate by hand", b.byHand, false, &times.byHand},
		{"gavel bazel", b.oneLine, false, &times.oneLine},
		{"bazel with nothing to do", b.bazelAlone, true, &times.idleBazel},
		{"gavel bazel with nothing to do", b.oneLine, true, &times.idleOneLine},
	} {
		s, err := b.time(ctx, turn.run, turn.idle, timed)
		if err != nil {
			return fmt.Errorf("%s: %w", turn.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %.1f s\n", turn.name, s.wall)
		*turn.into = append(*turn.into, s)
	}
	return nil
}

// nothingRan matches Bazel's report of a build that has run only Bazel's own steps.
var nothingRan = regexp.MustCompile(`(?m)^INFO: \d+ process(es)?: \d+ internal\.$`)

// time measures a command. Unless it is to be idle, a new salt makes all actions run.
func (b oneLineBench) time(ctx context.Context, run func(context.Context) ([]byte, error), idle, timed bool) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	salt := rand.Text() + "\n"
	if !idle {
		if err := os.WriteFile(filepath.Join(b.ws.dir, "salt"), []byte(salt), 0o644); err != nil {
			return sample{}, err
		}
	}
	began := time.Now()
	said, err := run(ctx)
	s := sample{wall: time.Since(began).Seconds()}
	switch {
	case err != nil:
	case !idle:
		err = errors.Join(checkReport(string(said), "remote", b.actions, timed), b.ws.checkOutput(b.build, salt))
	case !nothingRan.Match(said):
		err = errors.New("actions ran, although nothing has changed")
	}
	if err != nil {
		return s, fmt.Errorf("%w\n%s", errors.Join(err, ctx.Err()), said)
	}
	return s, nil
}

// arguments returns those of a build. gavel bazel overrides the proxy's address in the configuration, and keeps the rest.
func (b oneLineBench) arguments(more ...string) []string {
	return append([]string{"build", "--config=" + oneLine.name, "--color=no", "--curses=no", "//:" + b.name}, more...)
}

func (b oneLineBench) gavel(ctx context.Context, args ...string) *exec.Cmd {
	c := b.door.command(ctx, args...)
	c.Dir = b.ws.dir
	return c
}

func (b oneLineBench) oneLine(ctx context.Context) ([]byte, error) {
	return b.gavel(ctx, append([]string{"bazel", "--nohome_rc"}, b.arguments()...)...).CombinedOutput()
}

func (b oneLineBench) bazelAlone(ctx context.Context) ([]byte, error) {
	return b.ws.bazel(ctx, b.arguments()...).CombinedOutput()
}

// byHand builds through the running proxy, and pipes Bazel's graph into the gate.
func (b oneLineBench) byHand(ctx context.Context) ([]byte, error) {
	id := uuid.NewV4().String()
	said, err := b.ws.bazel(ctx, b.arguments("--build_request_id="+id)...).CombinedOutput()
	if err != nil {
		return said, err
	}
	var complaints bytes.Buffer
	query := b.ws.bazel(ctx, "aquery", "--config="+oneLine.name, "--output=jsonproto", "deps(//:"+b.name+")")
	query.Stderr = &complaints
	gate := b.gavel(ctx, "confirm", "--invocation", id, "--graph", "-", "bazel-bin/"+b.name+".out")
	graph, err := query.StdoutPipe()
	if err != nil {
		return said, err
	}
	gate.Stdin = graph
	if err := query.Start(); err != nil {
		return said, err
	}
	_, err = output(gate)
	graph.Close() // a query whose reader has failed must not wait for it
	if err := errors.Join(err, query.Wait()); err != nil {
		return complaints.Bytes(), err
	}
	return said, nil
}

func (t oneLineTimes) print(to io.Writer, actions int) error {
	built, byHand := median(t.oneLine, wall), median(t.byHand, wall)
	idle, alone := median(t.idleOneLine, wall), median(t.idleBazel, wall)
	table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "gavel bazel, %d actions\twall s\tcompared with\twall s\tfigure\taim\n", actions)
	fmt.Fprintf(table, "all actions run\t%.2f\ta proxy and the gate by hand\t%.2f\t%.2f times\t%v\n", built, byHand, built/byHand, oneLineAim)
	fmt.Fprintf(table, "nothing to do\t%.2f\tBazel alone\t%.2f\t%.2f s more\t%v\n", idle, alone, idle-alone, idleAimSeconds)
	return table.Flush()
}
