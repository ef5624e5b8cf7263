package builds

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
)

// waitedAtOnce limits how many builds are followed at the same time. Each needs a stream from
// the farm.
const waitedAtOnce = 64

// badness lists the exit statuses of gavel submit, from best to worst. Too little evidence for one build never hides
// the failure of another.
var badness = []int{client.ExitDone, client.ExitUnverified, client.ExitUnexpected, client.ExitFailed, client.ExitUsage, client.ExitNoFarm, client.ExitInterrupted}

// Worst returns the worse of two exit statuses.
func Worst(a, b int) int {
	return badness[max(slices.Index(badness, a), slices.Index(badness, b), 0)]
}

func WaitCommand() *cobra.Command {
	var unverified onUnverified
	var timeout time.Duration
	var voice ui.Voice
	c := connect.Command(&cobra.Command{
		Use:   "wait (BUILD | JOB)…",
		Short: "wait for builds that were submitted with --detach",
		Long: `Waits until builds have ended, and shows for each what gavel submit shows.

  id=$(gavel submit --detach --farm farm --output app . -- make)
  gavel wait $id --farm farm --timeout 30m

` + connect.Help + `

With --json it prints one line for each build, in the order in which you name
them, with the same content as gavel status --json.

If the pool stops a build because it runs far longer than expected, wait submits
it again with a longer time, as gavel submit does, and shows that build.

Exit status: that of gavel submit. With several builds it is the worst of them,
and 1 is worse than 3. It is 3 if --timeout is over, and 130 if you interrupt
it. The builds go on.`,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return cli.Usage("the build is missing: give the id that submit --detach printed, or a job's name")
			case len(args) > waitedAtOnce:
				return cli.Usage("%d builds: want at most %d at once", len(args), waitedAtOnce)
			}
			return nil
		},
	}, connect.Requester, "print one line of JSON for each build, as status --json does", func(ctx context.Context, call *connect.Call) error {
		if err := unverified.check(); err != nil {
			return err
		}
		limited := call.Command.Flags().Changed("timeout")
		if limited && timeout <= 0 {
			return cli.Usage("--timeout %v: want more than 0", timeout)
		}
		finding := ctx
		if limited {
			var cancel context.CancelFunc
			finding, cancel = context.WithTimeout(ctx, max(timeout, lookTimeout))
			defer cancel()
			ctx, cancel = context.WithTimeoutCause(ctx, timeout, errWaited)
			defer cancel()
		}
		f, err := call.Connect(finding)
		if err != nil {
			return unanswered(finding, err)
		}
		var ids [][32]byte
		for _, name := range call.Args {
			id, err := connect.FindBuild(finding, f, call.Term, name)
			if err != nil {
				return unanswered(finding, err)
			}
			ids = append(ids, id)
		}
		term := voice.Terminal(call.Command, call.JSON)
		term.Quiet = !voice.Steps(call.JSON)
		return waitFor(ctx, f, term, &voice, ids, call.JSON, unverified.warn())
	})
	voice.AddFlags(c)
	c.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait at most, such as 30m (default: no limit)")
	unverified.add(c)
	return c
}

// errWaited is the reason for ending a wait after --timeout.
var errWaited = errors.New("--timeout has expired")

// lookTimeout is how long gavel wait asks for the state of unfinished builds after it has stopped waiting. It is also the
// least time for finding them. It is short, because --timeout must hold also if the farm does not answer.
const lookTimeout = time.Second

// unanswered returns the error of a wait that has failed before it could follow a build. The farm's deadline for a call
// may end a moment before ctx does.
func unanswered(ctx context.Context, err error) error {
	if deadline, limited := ctx.Deadline(); !limited || time.Until(deadline) > 100*time.Millisecond {
		return err
	}
	return &cli.Exit{Code: client.ExitUnverified, Err: errors.New("the farm did not answer within --timeout. Its builds continue, and the same command waits again")}
}

// waitFor follows several builds at the same time, and prints their reports in the order of ids. On a terminal it
// prints short summaries instead of the full reports, unless --verbose or --json is given.
func waitFor(ctx context.Context, f *client.Farm, term *cli.Terminal, voice *ui.Voice, ids [][32]byte, asJSON, warn bool) error {
	type ended struct {
		report *client.Report
		err    error
	}
	all := make([]ended, len(ids))
	var group sync.WaitGroup
	term.Watch(f)
	brief := voice.Brief(term, asJSON)
	stop := func() {}
	if term.Quiet && len(ids) > 1 {
		stop = term.During(ctx, fmt.Sprintf("waiting for %d builds", len(ids)))
	}
	for i, id := range ids {
		group.Go(func() {
			prefix := ""
			if len(ids) > 1 {
				prefix = hex.EncodeToString(id[:client.MinBuildPrefix/2]) + ": "
			}
			var stream *ui.Stream
			switch {
			case brief:
				stream = &ui.Stream{Term: term, Prefix: prefix}
			case voice.Logged(term):
				stream = &ui.Stream{Term: term, Prefix: prefix, Title: "output of build " + client.ShortID(hex.EncodeToString(id[:]))}
			}
			w := follow(ctx, f, term, id, prefix, stream)
			all[i].report, all[i].err = f.Finish(ctx, id, w.changed)
			w.end(all[i].report)
			ids[i] = w.id
		})
	}
	group.Wait()
	stop()
	code := client.ExitDone
	var failures []error
	lastLook, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTimeout)
	defer cancel()
	for i := range all {
		if all[i].err != nil && asJSON {
			group.Go(func() { all[i].report, _ = f.Report(lastLook, ids[i]) }) // nil if the farm does not answer
		}
	}
	group.Wait()
	for i, e := range all {
		if e.err != nil {
			gone := unfinished(ctx, f, ids[i], e.err)
			if e.report != nil && asJSON {
				_ = reportPrinter{e.report}.print(term, true) // the exit status says if this fails
			}
			code = Worst(code, gone.Code)
			failures = append(failures, gone.Err)
			continue
		}
		if brief {
			reportPrinter{e.report}.printSummary(ctx, term, f, "")
		} else if err := (reportPrinter{e.report}).print(term, asJSON); err != nil {
			return err
		}
		code = Worst(code, e.report.ExitStatus(warn))
	}
	if code == client.ExitDone {
		return nil
	}
	return &cli.Exit{Code: code, Err: errors.Join(failures...)}
}

// unfinished returns the error for a build that did not end in time.
func unfinished(ctx context.Context, f *client.Farm, id [32]byte, err error) *cli.Exit {
	text := hex.EncodeToString(id[:])
	if errors.Is(context.Cause(ctx), errWaited) {
		return &cli.Exit{Code: client.ExitUnverified, Err: fmt.Errorf("build %s did not end within --timeout. The build continues: `gavel wait %s%s` waits again", text, client.ShortID(text), f.Again())}
	}
	if gone, ok := errors.AsType[*cli.Exit](Undecided(ctx, f, text, err)); ok {
		return gone
	}
	return &cli.Exit{Code: client.ExitFailed, Err: err}
}
