package bazel

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"path"
	"slices"
	"syscall"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/bazelcall"
)

const (
	// maxRepairs limits how often Bazel is run again to replace outputs that the gate (the check after the build) did not
	// accept. One repair may not suffice, because it can reveal an older input of the repaired file.
	maxRepairs = 6
	// maxRebuilds limits how often a step with too few validators is built again. A forger may be drawn several times
	// before it is suspended.
	maxRebuilds = 3
)

// gatedRun is the state of one call of gavel bazel after its proxy has started. It runs Bazel and then the gate, which
// checks Bazel's results.
type gatedRun struct {
	bazel *bazelcall.Bazel
	farm  *client.Farm
	term  *cli.Terminal
	build client.BazelBuild

	events *bazelcall.Events // of Bazel's last run
	status int               // of that run
	// asked and rebuilt count, for each output, how often it was deleted so that Bazel makes it again. asked counts the
	// runs that use the farm's cache, and rebuilt the runs that skip it.
	asked, rebuilt map[string]int
}

// built reports whether Bazel has built all targets. The exit status "no tests found" counts as success, because a
// script may still ship the targets, so they must be checked.
func (r *gatedRun) built() bool { return r.status == 0 || r.status == bazelcall.ExitNoTests }

func (r *gatedRun) run(ctx context.Context) (err error) {
	// The first Ctrl-C takes gavel's own handler away, and a second one must not end gavel before Bazel.
	held := make(chan os.Signal, 1)
	signal.Notify(held, os.Interrupt, syscall.SIGTERM)
	r.status, err = r.bazel.Build(ctx)
	signal.Stop(held)
	if err != nil {
		return withStatus(ctx, exitNotChecked, err)
	}
	r.events, err = r.bazel.Events()
	if err == nil {
		if err := r.bazel.CopyEvents(r.events); err != nil {
			r.term.Say("warning: the file of --build_event_json_file was not written: %v", err)
		}
	}
	var found *client.Confirmed
	if err == nil && r.built() {
		found, err = r.check(ctx)
	}
	switch {
	case !r.built():
		return &cli.Exit{Code: r.status}
	case err != nil:
		return withStatus(ctx, exitNotChecked, fmt.Errorf("nothing is confirmed: %w", err))
	}
	return r.report(found)
}

// check runs the gate, which checks Bazel's results, and runs Bazel again for outputs that can be repaired. It returns
// nil findings if Bazel fails during a repair, or has built no target.
func (r *gatedRun) check(ctx context.Context) (*client.Confirmed, error) {
	r.asked = map[string]int{}
	r.rebuilt = map[string]int{}
	if len(r.events.Targets) == 0 {
		return nil, nil
	}
	if kept := r.events.KeptTests; len(kept) > 0 { // the farm's cache answers, and so the tests get evidence under this id
		var reports []string
		for _, dir := range kept {
			reports = append(reports, path.Join(dir, "test.cache_status"), path.Join(dir, "test.log"))
		}
		if err := r.repeat(ctx, bazelcall.Again{Delete: reports}); err != nil || !r.built() {
			return nil, err
		}
	}
	graph, err := r.bazel.Graph(ctx, r.events)
	if err != nil {
		return nil, err
	}
	for repairs := 0; ; repairs++ {
		r.build.Graph = bytes.NewReader(graph)
		r.build.Run = &r.events.Run
		found, err := r.farm.ConfirmBazel(ctx, r.build)
		if err != nil || found.Holds(true) || repairs == maxRepairs {
			return found, err
		}
		again := r.nextRepair(found.Shipped)
		if len(again.Delete) == 0 {
			return found, nil
		}
		if err := r.repeat(ctx, again); err != nil || !r.built() {
			return nil, err
		}
	}
}

// nextRepair chooses the outputs that Bazel must make again, because the check could not confirm them.
//
// An output that Bazel did not get from this farm is first requested from the farm's cache. If it is still unconfirmed,
// it is built once without the cache, which may have answered with an unverified upload. An output whose build had too
// few validators is built without the cache, up to maxRebuilds times.
func (r *gatedRun) nextRepair(s *client.Shipped) bazelcall.Again {
	if ask := triedFewerThan(s.Ask, r.asked, 1); len(ask) > 0 {
		r.term.Say("Bazel runs again, to ask the farm for %s that it has kept from elsewhere, such as %s", words.Count(len(ask), "output"), cli.Visible(ask[0]))
		return bazelcall.Again{Delete: ask}
	}
	rebuild := slices.Concat(triedFewerThan(s.Rebuild, r.rebuilt, maxRebuilds), triedFewerThan(s.Ask, r.rebuilt, 1))
	if len(rebuild) > 0 {
		r.term.Say("Bazel runs again without the farm's cache, to get better evidence for %s, such as %s", words.Count(len(rebuild), "output"), cli.Visible(rebuild[0]))
	}
	return bazelcall.Again{Delete: rebuild, SkipCache: true}
}

// triedFewerThan returns the outputs whose count in times is below limit, and increments the count of each output that
// it returns.
func triedFewerThan(outputs []string, times map[string]int, limit int) (chosen []string) {
	for _, name := range outputs {
		if times[name] < limit {
			times[name]++
			chosen = append(chosen, name)
		}
	}
	return chosen
}

func (r *gatedRun) repeat(ctx context.Context, again bazelcall.Again) (err error) {
	if r.status, err = r.bazel.Repeat(ctx, r.events, again); err != nil || !r.built() {
		return err
	}
	r.events, err = r.bazel.Events()
	return err
}

// report prints the findings of the gate. It returns an error with the command's exit status, or nil for status 0.
// found is nil if Bazel has built no target.
func (r *gatedRun) report(found *client.Confirmed) error {
	if found == nil {
		r.term.Print("nothing to confirm: Bazel has built no target")
		return exitWith(r.status)
	}
	shown := confirmFlags{strict: true, demanded: r.build.Validators, invocations: r.build.Invocations, ofRun: true}
	shown.show(r.term, found)
	switch {
	case found.Failed(true):
		return exitWith(exitNotConfirmed)
	case !found.Holds(true):
		return exitWith(exitNotChecked)
	case r.status == bazelcall.ExitNoTests:
		r.term.Say("the status is Bazel's %d, because no target is a test. To check only the files, use gavel bazel build", r.status)
	}
	return exitWith(r.status)
}

func exitWith(status int) error {
	if status == 0 {
		return nil
	}
	return &cli.Exit{Code: status}
}
