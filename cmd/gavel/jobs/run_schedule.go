package jobs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display/words"
	"gavel/internal/project/buildnotes"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
)

// The states of a task. All except waiting and started are final, and appear in the report.
const (
	waiting    = ""
	started    = "started"
	passed     = "ok"
	failed     = "failed"
	unverified = "unverified"
	broken     = "error" // it was refused, or its end is unknown
	skipped    = "skipped"
)

// task is one job within one run. The scheduler owns the fields "alone" and "state". The fields below these two belong
// to the task's goroutine once it has started.
type task struct {
	*jobfile.Job
	order  *client.Order
	recipe *recipe.Job // nil unless the run is a release, or rehearses one
	proved bool        // the run is a release
	warn   bool        // a result that is not verified counts as a success
	clock  bool        // only the table [release] asks for variation
	needs  []*task
	target *placeoutputs.Target // nil in a release
	alone  bool                 // no other task ran beside it
	state  string

	farm             *client.Farm     // its account ordered the build
	note             *buildnotes.Note // names its newest build; nil until it has one
	report           *client.Report
	build            *gavelv1.Build // names the action; nil if the farm did not answer
	err              error
	unproved         error // why proofs are missing
	code             int   // its exit status
	took             time.Duration
	outputs, reports []upload.Made      // relative to its Dir
	unwritten        []client.Unwritten // set when the results are placed
}

// run is the state of one invocation of gavel run or gavel release.
type run struct {
	*settings
	term    *cli.Terminal
	farm    *client.Farm
	session *connect.JobSession // nil for a release, whose proof names one account
	stage   string              // the directory with the downloaded results
	tasks   []*task
	release *release               // nil for gavel run
	brief   bool                   // a terminal gets the jobs' output and an ending
	id      string                 // of the run as an invocation
	noted   string                 // id, once the farm knows the run
	top     string                 // the project's directory; empty if the run keeps no notes
	last    *buildnotes.LastBuilds // nil if the run keeps no notes
	notes   *buildnotes.Notes      // nil if the run keeps none
	unnoted atomic.Bool            // the user knows that a note could not be written
	began   time.Time
	said    sync.Map // the notes that were shown; jobs of one directory have the same
}

// schedule runs all tasks whose needs succeed. A failure stops only the tasks that need the failed one.
func (r *run) schedule(ctx context.Context) {
	r.began = time.Now()
	ended, limit := make(chan *task), r.atOnce
	for {
		r.skip(ctx)
		var names []string
		for _, t := range r.tasks {
			if t.state == started {
				names = append(names, t.Name)
			}
		}
		for i, t := range r.tasks {
			if t.state == waiting && len(names) < limit && !slices.ContainsFunc(t.needs, func(n *task) bool { return n.state != passed }) {
				t.state, t.alone, names = started, limit == 1, append(names, t.Name)
				go func() {
					r.runTask(ctx, t, filepath.Join(r.stage, strconv.Itoa(i)))
					ended <- t
				}()
			}
		}
		if len(names) == 0 {
			return
		}
		stop := r.term.During(ctx, "running "+words.Paths(names))
		t := <-ended
		stop()
		if refused, ok := errors.AsType[*api.RefusedError](t.err); ok && refused.Code == build.CodeFunds && !t.alone {
			t.state, limit = waiting, max(1, min(limit, len(names))-1) // the others' escrows return when they end
			continue
		}
		if t.report == nil && t.code == client.ExitUsage {
			t.err = r.locate(t.Job, t.err)
		}
		t.state = t.outcome()
		r.show(t)
	}
}

// skip marks as skipped each waiting task that cannot start, because the run was interrupted or a task that it needs
// did not succeed.
func (r *run) skip(ctx context.Context) {
	for again := true; again; {
		again = false
		for _, t := range r.tasks {
			at := slices.IndexFunc(t.needs, func(n *task) bool { return n.state != waiting && n.state != started && n.state != passed })
			switch {
			case t.state != waiting:
				continue
			case ctx.Err() != nil:
				t.err, t.code = errors.New("interrupted"), client.ExitInterrupted
			case at >= 0:
				t.err = fmt.Errorf("it needs %s", t.needs[at].Name)
			default:
				continue
			}
			t.state, again = skipped, true
			r.show(t)
		}
	}
}

func (t *task) outcome() string {
	switch {
	case t.err != nil:
		return broken
	case t.code == client.ExitUnverified:
		return unverified
	case t.code != client.ExitDone:
		return failed
	}
	return passed
}

// runTask submits a task, waits for its build, and downloads the result into dir.
func (r *run) runTask(ctx context.Context, t *task, dir string) {
	began := time.Now()
	term := &cli.Terminal{Err: prefixed{r.term, t.Name}, Quiet: !r.voice.Verbose}
	submit := func(farm *client.Farm) error {
		t.farm = new(*farm)
		t.farm.Observer = upload.Observer{Say: func(format string, args ...any) { r.note(t, format, args...) }}
		if !r.voice.Verbose {
			t.farm.Detail = func(string, ...any) {}
		}
		order, err := t.nextOrder()
		if err != nil {
			return err
		}
		if r.notes != nil {
			order.Journal = journal{r, t}
		}
		t.report, err = new(builds.SubmitFlags).Build(ctx, term, t.farm, order, r.stream(t))
		return err
	}
	if r.session != nil {
		t.err = r.session.Submit(ctx, submit)
	} else {
		t.err = submit(r.farm)
	}
	if t.err == nil {
		t.report.SetOutcome(t.judge())
		t.code = t.report.Outcome.ExitStatus(t.warn)
		r.explainClock(t)
		t.build = buildOf(ctx, t.farm, t.report)
		t.err = t.download(ctx, dir)
	}
	t.took = time.Since(began)
	if r.proofs != "" && t.outcome() == passed && ctx.Err() == nil { // now, because the account of an earlier login is closed soon
		t.unproved = r.prove(ctx, t)
	}
	if t.err != nil {
		t.code = cli.StatusOf(t.err)
		if ctx.Err() != nil {
			t.code = client.ExitInterrupted
		}
	}
	if t.code == client.ExitInterrupted && t.note != nil {
		t.err = fmt.Errorf("interrupted. The next run takes its build up, and `gavel cancel --stopped%s` cancels it", t.farm.Again())
	}
}

// nextOrder returns a task's build order, with the outputs of the tasks that it needs added as inputs.
func (t *task) nextOrder() (*client.Order, error) {
	if t.recipe != nil {
		return t.finishedOrder()
	}
	order := *t.order
	order.Listed = t.target.NoteUpload
	for _, need := range t.needs {
		for _, m := range need.outputs {
			if seen, ok := t.Sees(need.Job, m.Path); ok {
				m.Path = seen
				order.Made = append(order.Made, m)
			}
		}
	}
	return &order, nil
}

// limited reports whether gavel run gives a job less than a release does.
func (t *task) limited() bool { return t.Limits() != nil }

// declared returns the paths of a task's results.
func (t *task) declared() placeoutputs.Declared {
	return placeoutputs.Declared{Outputs: t.Outputs(), Reports: t.Reports()}
}

// download fetches the reports of a task, and its outputs if it has succeeded.
func (t *task) download(ctx context.Context, dir string) error {
	result, err := t.declared().Fetch(ctx, t.farm, t.report, t.code == client.ExitDone, dir)
	t.outputs, t.reports = result.Outputs, result.Reports
	if t.target != nil {
		t.target.FetchInputs(ctx, t.farm, t.report)
	}
	return err
}

// writeResults writes a task's outputs and reports into the project, and records the ones that it does not write.
func (t *task) writeResults(term *cli.Terminal, farm *client.Farm) error {
	declared, fetch := t.declared(), placeoutputs.FetchCommand(farm, t.report)
	var left placeoutputs.Left
	var err error
	if t.report != nil {
		left, err = t.target.Place(placeoutputs.Result{Outputs: t.outputs, Reports: t.reports})
	}
	if line := left.Copies.Line(t.Dir); line != "" {
		term.Say("%s", line)
	}
	t.unwritten = left.Unwritten(t.Dir, fetch)
	if t.state != passed {
		t.unwritten = append(t.unwritten, declared.Withheld(t.Dir, t.report, fetch)...)
	}
	return err
}

// note prints a message about a task. Without --verbose, it prints the same message only once in a run.
func (r *run) note(t *task, format string, args ...any) {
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
