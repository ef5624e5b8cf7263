package bazel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/bazel/bazelcall"
	"gavel/internal/bazel/toolchain"
	"gavel/internal/proof/requirement"
)

// gatedRun is the state of one call of gavel bazel after its proxy has started. It runs Bazel and then the gate, which
// checks Bazel's results.
type gatedRun struct {
	bazel  *bazelcall.Bazel
	farm   *client.Farm
	proxy  runProxy
	term   *cli.Terminal
	build  client.BazelBuild
	noPage bool // the farm gets no events

	events *bazelcall.Events // of the user's own call of Bazel
	status int               // of that call, or of a repair that has failed
}

// built reports whether Bazel has built all targets. The exit status "no tests found" counts as success, because a
// script may still ship the targets, so they must be checked.
func (r *gatedRun) built() bool { return r.status == 0 || r.status == bazelcall.ExitNoTests }

func (r *gatedRun) run(ctx context.Context) (err error) {
	// The first Ctrl-C takes gavel's own handler away, and a second one must not end gavel before Bazel.
	held := make(chan os.Signal, 1)
	signal.Notify(held, os.Interrupt, syscall.SIGTERM)
	ended, wait := r.startPage()
	defer wait()
	r.status, err = r.bazel.Build(ctx)
	ended()
	signal.Stop(held)
	if err != nil {
		return withStatus(ctx, exitNotChecked, err)
	}
	r.events, err = r.bazel.Events()
	if err == nil {
		if err := r.bazel.CopyEvents(r.events); err != nil {
			err = fmt.Errorf("the file of --build_event_json_file was not written: %w", err)
			if r.built() {
				return &cli.Exit{Code: client.ExitFailed, Err: fmt.Errorf("nothing is confirmed, because %w", err)}
			}
			r.term.Say("%v", err) // Bazel's own failure gives the status
		}
	}
	var found *client.Confirmed
	if err == nil && r.built() {
		found, err = r.check(ctx)
	}
	switch {
	case !r.built():
		r.explainCompilers()
		return &cli.Exit{Code: r.status}
	case err != nil:
		return withStatus(ctx, exitNotChecked, fmt.Errorf("nothing is confirmed: %w", err))
	}
	return r.report(found)
}

// startPage sends the events of Bazel's next build to the farm, and prints the link to their page. Call ended as soon as
// Bazel has ended, and wait before the proxy stops.
func (r *gatedRun) startPage() (ended, wait func()) {
	if r.noPage {
		return func() {}, func() {}
	}
	var link string
	page := bazelcall.StartPage(r.bazel.EventsFile(), r.proxy.address, func(invocation string) {
		if r.proxy.pages != "" {
			link = r.proxy.pages + "/bazel/" + invocation
			r.term.Say("the page of this run: %s", link)
		}
	})
	return page.End, func() {
		page.Close()
		if link != "" && cli.IsTerminal(r.term.Err) { // Bazel's progress bar may have erased the first line
			r.term.Say("the page of this run: %s", link)
		}
	}
}

// explainCompilers gives advice if Bazel has failed because this machine's compiler and the farm's differ.
func (r *gatedRun) explainCompilers() {
	if r.events == nil {
		return
	}
	if advice := toolchain.Explain(r.events.Console); advice != "" {
		r.term.Say("%s", advice)
	}
}

// check runs the gate, which checks Bazel's results, and runs Bazel again for outputs that can be repaired. It returns
// nil findings if Bazel fails during a repair, or has built no target.
func (r *gatedRun) check(ctx context.Context) (*client.Confirmed, error) {
	if len(r.events.Targets) == 0 {
		return nil, nil
	}
	made, err := r.bazel.Inspect(ctx, r.events)
	if err != nil {
		return nil, err
	}
	r.build.Run = &made.Run
	loop := bazelcall.RepairLoop{
		Judge: func(ctx context.Context) (*client.Confirmed, error) {
			r.build.Graph = bytes.NewReader(made.Graph)
			return r.farm.ConfirmBazel(ctx, r.build)
		},
		Repeat: func(ctx context.Context, again bazelcall.Again) (bazelcall.Repeated, error) {
			return r.bazel.Repeat(ctx, made, again)
		},
		Say: r.term.Say,
	}
	found, status, err := loop.Run(ctx, made.KeptTests)
	if status != 0 {
		r.status = status
	}
	return found, err
}

// report prints the findings of the gate. It returns an error with the command's exit status, or nil for status 0.
// found is nil if Bazel has built no target.
func (r *gatedRun) report(found *client.Confirmed) error {
	if found == nil && r.bazel.Line.Command == "run" {
		return &cli.Exit{Code: exitNotChecked, Err: errors.New("the events of Bazel name no target, so gavel starts no program")}
	}
	if found == nil {
		r.term.Print("nothing to confirm: Bazel has built no target")
		return exitWith(r.status)
	}
	shown := confirmFlags{bar: requirement.Bar{Validators: r.build.Validators}, invocations: r.build.Invocations, ofRun: true}
	shown.show(r.term, found)
	if r.bazel.Line.Command == "coverage" {
		r.term.Print("not verified: the coverage data of the tests, and their merged report")
	}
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
