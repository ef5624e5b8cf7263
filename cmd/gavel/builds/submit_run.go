package builds

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kballard/go-shellquote"
	"google.golang.org/protobuf/encoding/protojson"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/durable"
	"gavel/internal/deps"
	"gavel/internal/display/words"
	"gavel/internal/project/placeoutputs"
)

// CarryOut submits an order to a farm, waits, and prints the report.
func (f *SubmitFlags) CarryOut(ctx context.Context, term *cli.Terminal, farm *client.Farm, order *client.Order) error {
	term.Watch(farm)
	f.logged = f.voice.Logged(term)
	var stream *ui.Stream
	switch {
	case f.voice.Brief(term, f.JSON):
		stream = &ui.Stream{Term: term}
	case f.logged:
		stream = &ui.Stream{Term: term, Title: titleOf(order.Action.Argv)}
	}
	if !f.voice.Steps(f.JSON) {
		term.Quiet, farm.Detail = true, term.Detail
	}
	if f.receipt != "" {
		if err := checkWritable(f.receipt); err != nil { // check first, because the build costs credits
			return cli.Refused(fmt.Errorf("the receipt cannot be saved: %w. Nothing was submitted", err))
		}
	}
	report, err := f.Build(ctx, term, farm, order, stream)
	if report != nil {
		ExplainUnusedLocks(report, order, lockFlags)
		err = f.conclude(ctx, term, farm, order, report)
	}
	return cmp.Or(err, f.unsaved)
}

// conclude writes a build's result if --download asks for that, prints the report, and returns the exit status.
func (f *SubmitFlags) conclude(ctx context.Context, term *cli.Terminal, farm *client.Farm, order *client.Order, report *client.Report) error {
	code := report.ExitStatus(f.onUnverified.warn())
	usable := code == client.ExitDone && len(order.Action.Outputs) > 0
	if err := cli.Finishing(ctx); err != nil {
		return err
	}
	var unplaced error
	if f.download {
		report.NotWritten, unplaced = f.placeResult(ctx, term, farm, order, report, usable)
	}
	var whereabouts string // of the outputs
	switch {
	case !usable || unplaced != nil:
	case f.download:
		whereabouts = "written to " + order.Dir
	case !order.Whole:
		whereabouts = fmt.Sprintf("gavel download %s -o DIR", client.ShortID(report.Build))
	}
	if err := f.printEnd(ctx, term, farm, report, whereabouts); err != nil {
		return err
	}
	switch {
	case unplaced != nil && ctx.Err() != nil:
		return &cli.Exit{Code: client.ExitInterrupted, Err: errors.New("interrupted before the result was written")}
	case unplaced != nil:
		return &cli.Exit{Code: Worst(code, cli.StatusOf(unplaced)), Err: unplaced}
	case code != client.ExitDone:
		return &cli.Exit{Code: code}
	}
	return nil
}

// ExplainUnusedLocks adds to the report of a failed command the lock files that lie beside it, and whose packages it did
// not get. The tool's own error then speaks only of the network. cure says how to name lock files. It gets those that
// the order uses too, because a list that is given replaces the one that is inferred.
func ExplainUnusedLocks(r *client.Report, o *client.Order, cure func(locks []string) string) {
	if !r.Failed() || o.Whole {
		return
	}
	used := deps.Find(o.Dir, o.Action.Argv)
	if o.Locks != nil {
		used, _ = deps.Check(o.Dir, o.Locks) // the submission has checked them
	}
	if unused := deps.Unused(o.Dir, o.Action.Argv, used); len(unused) > 0 {
		r.Reason = words.Sentences(r.Reason, fmt.Sprintf("the build has no network, and did not get the packages of %s. If it needs them, %s", words.Paths(unused), cure(append(used, unused...))))
	}
}

// lockFlags says how to give lock files to gavel submit.
func lockFlags(locks []string) string {
	var args []string
	for _, lock := range locks {
		args = append(args, "--lock", lock)
	}
	return "give " + shellquote.Join(args...)
}

// printEnd prints a build's closing summary or its full report. If whereabouts is not empty, it tells the user where
// the outputs are or how to get them.
func (f *SubmitFlags) printEnd(ctx context.Context, term *cli.Terminal, farm *client.Farm, report *client.Report, whereabouts string) error {
	if !f.JSON {
		for _, line := range placeoutputs.Lines(report.NotWritten) {
			term.Say("%s", line)
		}
	}
	if f.voice.Brief(term, f.JSON) {
		reportPrinter{report}.printSummary(ctx, term, farm, whereabouts)
		return nil
	}
	if err := (reportPrinter{report}).print(term, f.JSON); err != nil {
		return err
	}
	if whereabouts != "" && !f.JSON {
		term.Say("outputs: %s", whereabouts)
	}
	if !f.JSON && (reportPrinter{report}).auctioned() {
		if link, err := ui.Link(ctx, farm, ui.BuildPage(report.Build)); err == nil { // the result stands without a link
			term.Say("the auction's page: %s", link)
		}
	}
	return nil
}

// titleOf returns the title of the log sections that contain a command's output. It leaves out the command's arguments,
// which may be secret.
func titleOf(command []string) string { return "output of " + command[0] }

// Build submits an order and returns its report. With --detach the report is nil. If stream is not nil, Build shows the
// command's output there.
func (f *SubmitFlags) Build(ctx context.Context, term *cli.Terminal, farm *client.Farm, order *client.Order, stream *ui.Stream) (*client.Report, error) {
	if f.detach {
		placed, err := farm.Place(ctx, order)
		if err != nil {
			return nil, notSubmitted(err)
		}
		f.announce(ctx, term, farm, placed)
		return nil, printDetached(ctx, farm, term, f.JSON, placed)
	}
	var first [32]byte // the id of the build that the saved receipt is for
	var w *follower    // nil unless a build is under way
	var told [32]byte  // the id that f.Following got last
	report, err := farm.Run(ctx, order, client.Watch{
		Placed: func(placed *client.Placed) {
			f.announce(ctx, term, farm, placed)
			output := stream
			if placed.Reused {
				term.Detail("an identical build of yours was verified before. Its result is used again, and you pay nothing. The history of that build follows:")
				if stream != nil && stream.OnlyNew {
					output = nil
				}
			}
			first, w = placed.ID, follow(ctx, farm, term, placed.ID, "", output)
		},
		Changed: func(b *gavelv1.Build) {
			w.changed(b)
			if f.Following != nil && told != w.id {
				told = w.id
				f.Following(told)
			}
		},
		Ended: func(report *client.Report) {
			w.end(report)
			if report.Reused && report.Failed() && stream != nil && stream.OnlyNew && stream.Title != "" {
				follow(ctx, farm, term, w.id, "", stream).end(report) // a CI log needs all lines of a failure
			}
			if f.receipt != "" && w.id != first {
				term.Say("the build was submitted again, but the saved receipt is for the first build, %s", client.ShortID(hex.EncodeToString(first[:])))
			}
			w = nil
		},
	})
	switch {
	case err == nil:
		return report, nil
	case w == nil:
		return nil, notSubmitted(err)
	}
	w.end(nil)
	return nil, Undecided(ctx, farm, hex.EncodeToString(w.id[:]), err)
}

// announce shows a build that the farm has accepted, and saves its receipt.
func (f *SubmitFlags) announce(ctx context.Context, term *cli.Terminal, farm *client.Farm, placed *client.Placed) {
	remind(ctx, farm, term, placed.Pool)
	id := hex.EncodeToString(placed.ID[:])
	if f.logged { // a CI job may be killed, and its log then still names the build
		term.Say("build %s", id)
	} else {
		term.Detail("build %s", id)
	}
	if f.receipt != "" {
		if f.unsaved = KeepReceipt(f.receipt, placed.Receipt); f.unsaved != nil {
			term.Say("the build continues, but %v", f.unsaved)
		}
	}
	f.voice.Show(ctx, farm, ui.BuildPage(id))
}

func notSubmitted(err error) error {
	return RefusedAs("the build was not submitted, and you pay nothing", err)
}

// RefusedAs converts the error of a request that the farm did not accept into a message and an exit status. `what` tells
// the user what did not happen. The exit status is 2, unless the user interrupted the call or the farm is unavailable.
func RefusedAs(what string, err error) error {
	var e *cli.Exit
	var r *refusal.Error
	switch {
	case errors.As(err, &e), errors.As(err, &r):
		return err
	case cli.Interrupted(err) && errors.Is(err, api.ErrOutcomeUnknown):
		return &cli.Exit{Code: client.ExitInterrupted, Err: errors.New("interrupted before the farm answered, so it is unknown whether the farm accepted the build. Run `gavel status`: if the build is listed, it was accepted and continues")}
	case cli.Interrupted(err):
		return &cli.Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted: %s", what)}
	case cas.StoreFailed(err):
		return &cli.Exit{Code: client.ExitNoFarm, Err: refusal.Plain(err)}
	case errors.Is(err, api.ErrOutcomeUnknown):
		return &cli.Exit{Code: client.ExitNoFarm, Err: errors.New("less than a majority of the farm's coordinators is running, so it is unknown whether the farm accepted the build. Wait until the coordinators are back: if `gavel account` then shows an escrow for the build, it was accepted and will continue. If you submit again before then, you may pay for two builds")}
	case errors.Is(err, api.ErrNoCluster):
		return err
	}
	return cli.Refused(fmt.Errorf("%s: %w", what, refusal.Plain(err)))
}

// Undecided converts an error from waiting for an accepted build into a message and an exit status. `text` is the build's id in hex.
func Undecided(ctx context.Context, f *client.Farm, text string, err error) error {
	next := fmt.Sprintf("The build goes on. To wait for it again, run `gavel wait %s%s`. To see it, run `gavel status`. To cancel it, run `gavel cancel %[1]s%[2]s`", client.ShortID(text), f.Again())
	var told *cli.Exit
	var r *refusal.Error
	switch {
	case errors.As(err, &told):
		return told
	case errors.As(err, &r):
		return &cli.Exit{Code: client.ExitUsage, Err: err, Manual: r.Malformed}
	case errors.Is(ctx.Err(), context.Canceled):
		return &cli.Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted while waiting for build %s. %s", text, next)}
	case ctx.Err() != nil:
		return &cli.Exit{Code: client.ExitUnverified, Err: fmt.Errorf("stopped waiting for build %s. %s", text, next)}
	case errors.Is(err, api.ErrNoCluster):
		return &cli.Exit{Code: client.ExitNoFarm, Err: fmt.Errorf("%w. Builds that the farm has accepted are not lost. %s", err, next)}
	}
	return &cli.Exit{Code: client.ExitUnverified, Err: fmt.Errorf("following build %s: %w. %s", text, refusal.Plain(err), next)}
}

func printDetached(ctx context.Context, f *client.Farm, term *cli.Terminal, asJSON bool, placed *client.Placed) error {
	report, err := placed.Report(ctx, f)
	if err != nil {
		return Undecided(ctx, f, hex.EncodeToString(placed.ID[:]), err)
	}
	if asJSON {
		return reportPrinter{report}.print(term, true)
	}
	term.Print("%s", report.Build)
	return nil
}

// KeepReceipt writes a receipt to a file, as gavel audit reads it.
func KeepReceipt(path string, r *gavelv1.Receipt) error {
	raw, err := protojson.Marshal(r)
	if err == nil {
		err = durable.Output(path, func(out io.Writer) error { _, err := out.Write(append(raw, '\n')); return err })
	}
	if err != nil {
		return fmt.Errorf("saving the receipt: %w", err)
	}
	return nil
}

// checkWritable returns an error if the file cannot be opened for writing. It creates a missing file, and does not change an
// existing one.
func checkWritable(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	return f.Close()
}
