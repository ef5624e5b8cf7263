package jobs

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
)

// run is one invocation of gavel run or gavel release. It is the jobrun.Driver of its tasks.
type run struct {
	*settings
	jobrun.Run
	term    *cli.Terminal
	farm    *client.Farm
	session *connect.JobSession // nil for a release, whose proof names one account
	stage   string              // the directory with the downloaded results
	release *release            // nil for gavel run
	brief   bool                // a terminal gets the jobs' output and an ending
	feed    *feed               // tells the farm's pages of the run
	noted   bool                // the farm knows the run
	top     string              // the project's directory; empty if the run keeps no notes
	of      subject             // read before the first job begins
	edits   edits               // read before the first job begins
	said    sync.Map            // the notes that were shown; jobs of one directory have the same
}

// openNotes opens the notes in which the run records its builds, so that a later run can resume them. A rebuild of an
// existing release records none.
func (r *run) openNotes(ctx context.Context) {
	var checkout, scope string
	switch {
	case r.release == nil:
		r.top = jobfile.Top(r.file)
		checkout, scope = r.top, filepath.Base(r.file)
	case r.release.first == nil:
		r.top = connect.ProjectTop()
		checkout, scope = ".", "release"
	default:
		return
	}
	farm := r.farm.Cluster()
	r.KeepNotes(jobrun.OpenNotes(ctx, checkout, farm), jobrun.OpenLast(ctx, r.top, farm), scope, r.term.Say)
}

// Running implements jobrun.Driver.
func (r *run) Running(ctx context.Context, names []string) (stop func()) {
	return r.term.During(ctx, "running "+words.Paths(names))
}

// Ended implements jobrun.Driver.
func (r *run) Ended(t *jobrun.Task) {
	if t.Report == nil && t.ExitStatus == client.ExitUsage {
		t.Err = r.locate(t.Job, t.Err)
	}
	r.feed.add(endNotes(t)...)
	r.show(t)
}

// newestFarm returns the connection of the newest login.
func (r *run) newestFarm() *client.Farm {
	if r.session != nil {
		return r.session.Farm()
	}
	return r.farm
}

// Build implements jobrun.Driver. It builds a task as gavel submit does, and downloads the result below r.stage.
func (r *run) Build(ctx context.Context, t *jobrun.Task, index int) {
	began := time.Now()
	r.feed.add(stageNote(t, display.JobRunning, nil))
	term := &cli.Terminal{Err: prefixed{r.term, t.Name}, Quiet: !r.voice.Verbose}
	submit := func(farm *client.Farm) error {
		t.Farm = new(*farm)
		t.Farm.Observer = upload.Observer{
			Say:       func(format string, args ...any) { r.note(t, format, args...) },
			LeftLinks: func(links []tree.Entry) { r.noteLinks(t, links) },
		}
		if !r.voice.Verbose {
			t.Farm.Detail = func(string, ...any) {}
		}
		order, err := t.NextOrder()
		if err != nil {
			return cli.Refused(err)
		}
		order.Journal = r.Journal(t)
		order.Purpose = api.Purpose{Project: r.of.project, Job: t.Name, Commit: r.of.commit}
		flags := &builds.SubmitFlags{Following: func(id [32]byte) { r.feed.add(stageNote(t, display.JobRunning, id[:])) }}
		t.Report, err = flags.Build(ctx, term, t.Farm, order, r.stream(t))
		return err
	}
	if r.session != nil {
		t.Err = r.session.Submit(ctx, submit)
	} else {
		t.Err = submit(r.farm)
	}
	if t.Err == nil {
		t.Report.SetOutcome(judgeTask(t))
		t.ExitStatus = t.Report.Outcome.ExitStatus(t.Warn)
		r.explainClock(t)
		builds.ExplainUnusedLocks(t.Report, t.Order, lockAdvice)
		t.Build = buildOf(ctx, t.Farm, t.Report)
		t.Err = t.Download(ctx, filepath.Join(r.stage, strconv.Itoa(index)))
	}
	t.Took = time.Since(began)
	if r.proofs != "" && t.Outcome() == jobrun.Passed && ctx.Err() == nil { // now, because the account of an earlier login is closed soon
		t.Unproved = r.prove(ctx, t)
	}
	if t.Err != nil {
		t.ExitStatus = cli.StatusOf(t.Err)
		if ctx.Err() != nil {
			t.ExitStatus = client.ExitInterrupted
		}
	}
	if t.ExitStatus == client.ExitInterrupted && t.Resumable() {
		t.Err = fmt.Errorf("interrupted. The next run waits for the same build, and `gavel cancel --stopped%s` cancels it", t.Farm.Again())
	}
}

// writeResults writes a task's outputs and reports into the project, and records the ones that it does not write.
func writeResults(t *jobrun.Task, term *cli.Terminal, farm *client.Farm) error {
	declared, fetch := t.Declared(), placeoutputs.FetchCommand(farm, t.Report)
	var left placeoutputs.Left
	var err error
	if t.Report != nil {
		left, err = t.Target.Place(t.Result)
	}
	if line := left.Copies.Line(t.Dir); line != "" {
		term.Say("%s", line)
	}
	t.Unwritten = left.Unwritten(t.Dir, fetch)
	if t.State != jobrun.Passed {
		t.Unwritten = append(t.Unwritten, declared.Withheld(t.Dir, t.Report, fetch)...)
	}
	return err
}

// note prints a message about a task. Without --verbose, it prints the same message only once in a run.
func (r *run) note(t *jobrun.Task, format string, args ...any) {
	text := jobfile.SpellFields(fmt.Sprintf(format, args...))
	if r.voice.Verbose {
		r.term.Say("%s: %s", t.Name, text)
	} else if _, again := r.said.LoadOrStore(text, true); !again {
		r.term.Say("%s", text)
	}
}

// prefixed is a writer that prints each line with a job's name before it.
type prefixed struct {
	term *cli.Terminal
	name string
}

func (p prefixed) Write(line []byte) (int, error) {
	p.term.Say("%s: %s", p.name, strings.TrimSuffix(string(line), "\n"))
	return len(line), nil
}
