package builds

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/shortid"
	"gavel/internal/display/words"
	"gavel/internal/project/jobrun"
	"gavel/raftfsm/build"
)

func CancelCommand() *cobra.Command {
	var all, stopped bool
	c := connect.Command(&cobra.Command{
		Use:   "cancel (BUILD | JOB)…",
		Short: "cancel builds that wait or run",
		Long: `Cancels builds that wait or run. Their workers stop the commands.

  gavel cancel 5f2c91aa --farm farm
  gavel cancel test/gcc
  gavel cancel --all --farm farm
  gavel cancel --stopped --farm farm

` + connect.Help + ` The name of a matrix stands for
all of its jobs.

Before the first bid this costs nothing. After it you pay the auctioneer's fee.
A worker that has won the build is paid as if it had finished now, and you also
pay the validators' fees. Once the worker has finished, the build is checked and
cannot be cancelled. gavel then says when the check will end.

The id of any try cancels the newest one. If another request with --cache has
joined the build, the build goes on for it, until you cancel a second time.

If you submitted the build with --key, give the same --key here. The admin's
key cancels anybody's build by its id. --all cancels only the builds of your own
account, also those of other terminals and CI jobs that use this account.

--stopped cancels the builds that gavel run or gavel release left in this
checkout when it was stopped. It spares those of a run that still lives.

A build that cannot be cancelled does not stop the others, and the exit status
is the worst of them. With --all, --stopped or the name of a matrix, a build whose
worker has finished is no error.`,
		Args: func(c *cobra.Command, args []string) error {
			switch {
			case stopped && (all || len(args) > 0):
				return cli.Usage("--stopped finds its builds itself: give neither builds nor --all")
			case all && len(args) > 0:
				return cli.Usage("give builds or --all, not both")
			case !all && !stopped && len(args) == 0:
				return cli.Usage("BUILD or JOB is missing: give one or more ids or jobs, --all for all of your builds, or --stopped for those of a stopped gavel run")
			}
			return nil
		},
	}, connect.Requester, "print what status --json prints, for each cancelled build", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		c := canceller{farm: f, term: call.Term, asJSON: call.JSON, everyRequest: all}
		switch {
		case all:
			return c.cancelAll(ctx)
		case stopped:
			return c.cancelStopped(ctx)
		}
		return cancelEach(ctx, call.Args, c.cancelNamed)
	}))
	c.Flags().BoolVar(&all, "all", false, "cancel every build of your account that waits or runs")
	c.Flags().BoolVar(&stopped, "stopped", false, "cancel the builds that stopped runs have left in this checkout")
	return c
}

// canceller cancels builds, and prints each build that it has cancelled.
type canceller struct {
	farm         *client.Farm
	term         *cli.Terminal
	asJSON       bool
	shared       map[[32]byte]bool // if not nil, it collects the builds that go on for another request
	everyRequest bool              // also cancel the other requests that wait for a build
}

// cancelAll cancels the account's unfinished builds. It begins with the newest, so that a freed worker does not start a build
// that is still queued.
func (c canceller) cancelAll(ctx context.Context) error {
	ids, err := c.farm.UnderWay(ctx)
	if err != nil {
		return err
	}
	if len(ids) == 0 {
		c.term.Say("no build of your account waits or runs")
	}
	var names []string
	for _, id := range ids {
		names = append(names, hex.EncodeToString(id[:]))
	}
	return cancelEach(ctx, names, c.cancelUnlessFinished)
}

// cancelStopped cancels the builds left behind by interrupted calls of gavel run in this checkout. It keeps the notes in
// which those runs recorded their builds, so that the next run still finds the finished ones.
func (c canceller) cancelStopped(ctx context.Context) error {
	account, err := c.farm.Account(ctx)
	if err != nil {
		return err
	}
	notes := jobrun.OpenNotes(ctx, connect.ProjectTop(), c.farm.Cluster()).TakeAll()
	for _, note := range notes {
		defer note.Leave() // until then no run can follow the build
	}
	var names []string
	c.shared = map[[32]byte]bool{}
	for _, note := range notes {
		b, err := c.farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: note.Build[:]})
		switch {
		case status.Code(err) == codes.NotFound: // the submission never arrived
		case err != nil:
			return fmt.Errorf("asking for build %s: %w", shortid.Of(note.Build), err)
		case b.Verdict != "":
		case string(b.Requester) != string(account[:]):
			c.term.Say("not cancelled %x: it is a build of the account %s", note.Build, b.RequesterName)
		default:
			names = append(names, hex.EncodeToString(note.Build[:]))
		}
	}
	if len(names) == 0 {
		c.term.Say("no stopped run of this checkout has a build of your account that waits or runs")
	}
	err = cancelEach(ctx, names, c.cancelUnlessFinished)
	for _, note := range notes {
		if c.shared[note.Build] { // this run has left the build, and a second cancellation would take it from the other request
			note.Remove()
		}
	}
	return err
}

// cancelNamed cancels the builds that name selects. It is a build id or the name of a job.
func (c canceller) cancelNamed(ctx context.Context, name string) error {
	all, err := connect.AllBuilds(ctx, c.farm, name)
	if err != nil {
		return err
	}
	if all[0].Job == "" {
		return c.cancel(ctx, all[0].Build)
	}
	if all[0].Job == name {
		if err := connect.AnnounceBuild(ctx, c.farm, c.term, all[0]); err != nil {
			return err
		}
		return c.cancel(ctx, all[0].Build)
	}
	var ids []string
	for _, found := range all {
		err := connect.AnnounceBuild(ctx, c.farm, c.term, found)
		switch {
		case errors.Is(err, connect.ErrNotOnFarm):
			c.term.Say("%v", err)
		case err != nil:
			return err
		default:
			ids = append(ids, found.ID())
		}
	}
	return cancelEach(ctx, ids, c.cancelUnlessFinished)
}

// cancelUnlessFinished cancels the build with the given hex id. It returns no error if the builder has already finished,
// because such a build ends by itself.
func (c canceller) cancelUnlessFinished(ctx context.Context, digits string) error {
	id, err := c.farm.Build(ctx, digits)
	if err != nil {
		return err
	}
	err = c.cancel(ctx, id)
	late, ok := errors.AsType[*UncancelledError](err)
	if !ok || !late.BuilderFinished() {
		return err
	}
	c.term.Say("not cancelled %x: %v", id, late)
	return nil
}

func (c canceller) cancel(ctx context.Context, id [32]byte) error {
	done, err := c.farm.Cancel(ctx, id)
	for err == nil && done.Shared && c.everyRequest {
		done, err = c.farm.Cancel(ctx, done.Build)
	}
	id = done.Build
	switch {
	case err != nil:
		return cli.NotDone("the build was not cancelled", explainUncancelled(ctx, c.farm.Farm(), id, err))
	case done.Shared:
		if c.shared != nil {
			c.shared[id] = true
		}
		c.term.Say("cancelled one request, but build %x goes on: another request of your account waits for it. If that one's client is gone, cancel the build again", id)
	default:
		c.term.Say("cancelled %x", id)
	}
	if !c.asJSON {
		return nil
	}
	return printBuild(ctx, c.farm, c.term, id, true)
}

// cancelEach calls cancel for each name, and returns the joined errors with the worst exit status. It stops early only
// after an interrupt, or if the farm does not answer.
func cancelEach(ctx context.Context, names []string, cancel func(ctx context.Context, name string) error) error {
	if len(names) == 1 {
		return cancel(ctx, names[0])
	}
	code := client.ExitDone
	var failures []error
	for i, name := range names {
		err := cancel(ctx, name)
		if err == nil {
			continue
		}
		failures = append(failures, fmt.Errorf("%s: %w", shortName(name), err))
		code = Worst(code, cli.StatusOf(err))
		if ctx.Err() != nil {
			code = client.ExitInterrupted
		}
		if left := len(names) - i - 1; left > 0 && (code == client.ExitInterrupted || code == client.ExitNoFarm) {
			failures = append(failures, fmt.Errorf("%d of the %d builds were not tried", left, len(names)))
			break
		}
	}
	if code == client.ExitDone {
		return nil
	}
	return &cli.Exit{Code: code, Err: errors.Join(failures...)}
}

// shortName abbreviates name if it is a full build id. It returns any other name, such as a job's, unchanged.
func shortName(name string) string {
	if raw, err := hex.DecodeString(name); err == nil && len(raw) == len(build.ID{}) {
		return client.ShortID(name)
	}
	return name
}

// UncancelledError says why a build cannot be cancelled in its state, and when it will end.
type UncancelledError struct {
	refusal   error // the farm's
	build     *gavelv1.Build
	nowMillis int64 // farm time
}

// explainUncancelled turns the farm's refusal to cancel a build in its current state into an *Error that tells when the build will
// end. It returns other errors unchanged.
func explainUncancelled(ctx context.Context, farm gavelv1.FarmClient, id [32]byte, err error) error {
	no, refused := errors.AsType[*api.RefusedError](err)
	if !refused || no.Code != build.CodeWrongState {
		return err
	}
	b, noBuild := farm.GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	info, noInfo := farm.Info(ctx, &gavelv1.InfoRequest{})
	if noBuild != nil || noInfo != nil {
		return err
	}
	return &UncancelledError{refusal: err, build: b, nowMillis: info.FarmMillis}
}

func (e *UncancelledError) Unwrap() error { return e.refusal }

// BuilderFinished reports whether the builder has finished, so that at most the verification remains.
func (e *UncancelledError) BuilderFinished() bool {
	return e.build.Verdict != "" || e.build.CommittedMillis > 0
}

func (e *UncancelledError) Error() string {
	const unless = "It takes longer only if a worker is busy or fails, or if the results differ"
	b := e.build
	switch {
	case b.State == build.Settled.String(), b.State == build.Pricing.String():
		return "it has ended already"
	case b.Verdict != "":
		return "its commands have ended. The build ends as soon as a worker has uploaded the outputs"
	case b.Contest != nil:
		return fmt.Sprintf("it is a challenge. Its timeout ends the check in %s at the latest. %s", e.latest(), unless)
	case !e.BuilderFinished():
		return fmt.Sprintf("%v. Once its command has started, the timeout stops that command after %s at the latest", refusal.Plain(e.refusal), words.LastingMillis(b.LimitMillis))
	}
	took := millis(b.CommittedMillis - max(b.StartedMillis, b.AwardedMillis)).Round(time.Second)
	return fmt.Sprintf("its builder has finished, and other workers now check the result by building it again. The builder took %s. The build's timeout ends the check in %s at the latest. %s",
		words.Lasting(max(took, time.Second)), e.latest(), unless)
}

// latest returns the longest time, rounded up to minutes, that the workers now checking the build can still take. It
// counts a worker that has not started as if it started now.
func (e *UncancelledError) latest() string {
	b := e.build
	var leftMillis int64
	assigned := false
	for _, a := range b.Attempts {
		switch a.State {
		case build.AttemptAssigned.String():
			leftMillis, assigned = max(leftMillis, e.allowedMillis(a.Round)), true
		case build.AttemptStarted.String():
			leftMillis, assigned = max(leftMillis, a.StartedMillis+e.allowedMillis(a.Round)-e.nowMillis), true
		}
	}
	if !assigned { // the draw may be still to come
		leftMillis = e.allowedMillis(build.RoundFirst.String())
	}
	return words.Lasting(millis(leftMillis).Truncate(time.Minute) + time.Minute)
}

// allowedMillis returns the longest time that one validator may spend running the build in the named round of checks.
// That is a multiple of the build's time limit if the validator must run the command several times.
func (e *UncancelledError) allowedMillis(round string) int64 {
	switch {
	case round == build.RoundRecheck.String():
		return build.RecheckRuns * e.build.LimitMillis
	case len(e.build.Vary) > 0:
		return build.VariedBuilds * e.build.LimitMillis
	}
	return e.build.LimitMillis
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
