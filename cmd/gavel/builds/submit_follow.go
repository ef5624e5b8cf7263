package builds

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/retry"
)

// follower shows the events of a build, and of the builds that replace it.
type follower struct {
	id      [32]byte // the newest of these builds
	changed func(*gavelv1.Build)
	// end must be called once, with the last report, or with nil if waiting has failed.
	end func(*client.Report)
}

// follow starts to print a build's progress. prefix begins each line, to tell several builds apart. If stream is not
// nil, the output of the build's command is shown too.
func follow(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte, prefix string, stream *ui.Stream) *follower {
	w, narrator := &follower{id: id}, newNarrator()
	pulse := cli.NewPulse(ctx, f, term, prefix)
	reasons := explainWaits(ctx, f, term, prefix)

	var reading sync.WaitGroup
	logs, stopLogs := context.WithCancel(ctx)
	shown := false // a log had text; reading owns it
	showLog := func(id [32]byte) {
		if stream == nil {
			return
		}
		reading.Wait() // for the log of the stopped build
		reading.Go(func() {
			log := stream.Log(pulse.Beside)
			if err := log.Print(logs, f, id, true, -1); err != nil && logs.Err() == nil {
				term.Say("%sthe command's output is not shown: %v", prefix, err)
			}
			shown = log.Shown()
		})
	}

	showLog(id)
	w.changed = func(b *gavelv1.Build) {
		if [32]byte(b.Id) != w.id {
			w.id, narrator = [32]byte(b.Id), newNarrator()
			showLog(w.id)
		}
		pulse.Show(b)
		if last := reasons.id.Load(); last == nil || *last != w.id || b.Winner != "" { // an auction without a winner is no progress
			reasons.noteProgress(w.id)
		}
		for _, line := range narrator.newEvents(b) {
			term.Detail("%s%s", prefix, line)
		}
	}
	w.end = func(report *client.Report) {
		if report != nil {
			reading.Wait() // the farm ends a log whose rest does not come
			if x := report.FailingRun; stream != nil && x != nil && !x.Builder {
				showFailingRun(term, *stream, report, pulse.Beside)
			} else if shown && slices.Contains(report.Overview.Rejected, report.Winner) {
				term.Say("%sthis output came from %s, whose result was rejected", prefix, report.Winner)
			}
		}
		stopLogs()
		reading.Wait()
		reasons.stop()
		pulse.Stop()
	}
	return w
}

// showFailingRun follows the builder's output with that of the failing run, if the farm has it.
func showFailingRun(term *cli.Terminal, stream ui.Stream, report *client.Report, unfinished func(line string)) {
	x := report.FailingRun
	if x.LogMissing != "" {
		stream.Remark(fmt.Sprintf("this output came from %s, and not from the failing run", report.Winner))
		return
	}
	stream.Remark(fmt.Sprintf("the builder was %s. The output of %s follows, where %s", report.Winner, x.Name(), x.End()))
	if stream.Title != "" {
		stream.Title += " on " + x.Name()
	}
	if err := stream.Log(unfinished).PrintText(x.Text, -1); err != nil {
		term.Say("the output of %s is not shown: %v", x.Name(), err)
	}
}

// reasonsFirst is how long a build must be idle before the farm is asked why it waits. The interval then doubles each
// time, up to maxReasons.
const (
	reasonsFirst = 5 * time.Second
	maxReasons   = time.Minute
)

// waitExplainer prints why a followed build is waiting, whenever the reasons change.
type waitExplainer struct {
	id      atomic.Pointer[[32]byte] // a stopped build is submitted again under another one
	changed chan struct{}
	stop    func()
}

func explainWaits(ctx context.Context, f *client.Farm, term *cli.Terminal, prefix string) *waitExplainer {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	r := &waitExplainer{changed: make(chan struct{}, 1), stop: func() { cancel(); asking.Wait() }}
	asking.Go(func() {
		var told []string
		pauses := retry.Backoff{First: reasonsFirst, Most: maxReasons}
		for {
			select {
			case <-ctx.Done():
				return
			case <-r.changed:
				pauses.Reset()
				continue
			case <-time.After(pauses.Next()):
			}
			id := r.id.Load()
			if id == nil {
				continue
			}
			b, _ := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}) // the wait itself reports a farm that is gone
			if now := b.GetWaiting().GetReasons(); len(now) > 0 && !slices.Equal(now, told) {
				told = now
				for _, line := range now {
					term.Say("%s%s", prefix, line)
				}
			}
		}
	})
	return r
}

// noteProgress records that the build with the given id has changed.
func (r *waitExplainer) noteProgress(id [32]byte) {
	r.id.Store(&id)
	retry.Wake(r.changed)
}
