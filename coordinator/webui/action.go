package webui

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/bazelruns"
	"gavel/internal/display"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// blobs reads the farm's store with the permissions of the user who views a page. It implements storedaction.Reader.
type blobs struct{ view cas.Store }

func (w *Window) blobsOf(v *visit) blobs {
	if v.Reader.Name == "" {
		return blobs{}
	}
	return blobs{w.Farm.Blobs.View(v.Reader.Account)}
}

func (b blobs) Read(ctx context.Context, d cas.Digest) ([]byte, error) {
	if b.view == nil {
		return nil, cas.ErrNotFound
	}
	return cas.ReadAll(ctx, b.view, d)
}

// unbuiltPage is the data of the page for a Bazel action that has no build on the farm.
type unbuiltPage struct {
	runNote
	Why *rerunReasons
}

// shiftRow is one action in the list of actions of a shift (a build of many short actions).
type shiftRow struct {
	shownBuild
	Row int
}

// Inputs returns the directory of the build's input tree that holds the inputs of the page's action. It is "" unless
// the page shows one action of a shift.
func (p *buildPage) Inputs() string {
	if p.Row < 0 {
		return ""
	}
	return action.RowInputs(p.Row)
}

// fillOverview sets the page's subject and its summary. The subject is a whole build, or one action of a shift.
func (w *Window) fillOverview(v *visit, p *buildPage) (err error) {
	f := p.facts
	p.Row, p.Action, p.Overview = -1, f.Action, f.Whole()
	if text := v.PathValue("row"); text != "" {
		count := f.RowCount()
		if f.Action == nil && count == 0 { // this reader cannot know it
			count = action.MaxRows
		}
		if p.Row, err = strconv.Atoi(text); err != nil || p.Row < 0 || p.Row >= count {
			return status.Error(codes.NotFound, "this build has no such action")
		}
		p.Action, p.Overview = nil, f.Row(p.Row, nil)
	}
	names := w.namingNotes(v, p.Build)
	p.Overview.Call(names, p.Id, p.Row)
	if f.Action == nil || f.RowCount() == 0 {
		return nil
	}
	from := w.blobsFor(v, p.Build)
	actions, err := f.Action.ReadRows(func(d cas.Digest) ([]byte, error) { return from.Read(v.Context(), d) })
	if err != nil {
		return err
	}
	if p.Row >= 0 {
		p.Action, p.Overview = actions[p.Row], f.Row(p.Row, actions[p.Row])
		p.Overview.Call(names, p.Id, p.Row)
		return nil
	}
	var failed, others []shiftRow
	for i, a := range actions {
		if row := (shiftRow{shownBuild{Build: p.Build, Overview: f.Row(i, a)}, i}); row.Overview.Outcome == display.Failed {
			failed = append(failed, row)
		} else {
			others = append(others, row)
		}
	}
	p.Rows = partOf(v, append(failed, others...), actionRows)
	for _, row := range p.Rows.Rows {
		row.Overview.Call(names, p.Id, row.Row)
	}
	return nil
}

// fillNote adds the action's target and the outcome that Bazel received. It takes them from the Bazel invocation that
// the query parameter "of" names.
func (w *Window) fillNote(v *visit, p *buildPage) (err error) {
	if p.Run, err = w.findRun(v, v.URL.Query().Get("of")); p.Run == nil {
		return err
	}
	at := slices.IndexFunc(p.Run.Actions, func(n *gavelv1.InvocationNote) bool { return string(n.Build) == string(p.Id) && rowOf(n) == p.Row })
	if at < 0 {
		return nil
	}
	o := p.Overview
	p.Note = p.Run.Actions[at]
	o.Name = cmp.Or(o.Name, display.Name("", "", p.Note.Output))
	o.Call(p.Run.Actions[at:at+1], p.Id, p.Row)
	if bazelruns.Bad(p.Note) {
		o.Outcome, o.Why = display.Failed, cmp.Or(o.Why, p.Note.Detail)
	} else if o.Outcome == display.Ended {
		o.Outcome = display.Passed
	}
	return nil
}

// rowOf returns the row number of a note's action in its shift, or -1 if the action was not part of a shift.
func rowOf(n *gavelv1.InvocationNote) int {
	if n.Row == nil {
		return -1
	}
	return int(*n.Row)
}

// fillRowOutput shows the console output of a single action of a shift as the page's log.
func (w *Window) fillRowOutput(v *visit, p *buildPage) error {
	if !p.Reads() || p.Row < 0 {
		return nil
	}
	return w.showConsoleOutput(v, p)
}

// showConsoleOutput shows an action's stdout and stderr in place of the page's log.
func (w *Window) showConsoleOutput(v *visit, p *buildPage) error {
	text, err := w.consoleOutput(v, p.Build, p.Row)
	if status.Code(err) == codes.FailedPrecondition {
		p.NoLog = status.Convert(err).Message()
		return nil
	}
	if err != nil {
		return err
	}
	p.Log = &excerpt{Query: v.FormValue("q"), from: v.position("from")}
	_, err = p.Log.Write(text)
	return err
}

// consoleOutput returns the standard output and error of an action, and gavel's remarks. If the login cannot decrypt
// them, or they are too large, it returns an error with the code FailedPrecondition and a reason for the user.
func (w *Window) consoleOutput(v *visit, b *gavelv1.Build, row int) (text []byte, _ error) {
	if v.Reader.logKey == nil {
		return nil, status.Error(codes.FailedPrecondition, "the console output is encrypted, and this login has no log key because you logged in with --no-logs")
	}
	key, err := buildlog.KeyOf(v.Reader.logKey, b.Order)
	if err != nil {
		return nil, err
	}
	left, err := w.annexOf(v, b, row)
	if err != nil {
		return nil, err
	}
	for _, s := range left.Streams() {
		if s.Plain.Size == 0 {
			continue
		}
		if s.Stored().Size > maxStreamBytes {
			return nil, status.Error(codes.FailedPrecondition, "this action's console output is too large to show on a page")
		}
		raw, err := w.blobsFor(v, b).Read(v.Context(), s.Stored().Digest())
		if err != nil {
			return nil, err
		}
		if raw, err = s.Open(key, raw); err != nil {
			return nil, status.Error(codes.FailedPrecondition, "the log key of this login does not decrypt the log")
		}
		text = append(text, raw...)
	}
	return text, nil
}

// annexOf returns an action's annex: the record of its console output and reports, which is stored beside its result.
func (w *Window) annexOf(v *visit, b *gavelv1.Build, row int) (left sideoutputs.Run, _ error) {
	if len(b.Annex) != len(build.ID{}) || b.AnnexBytes > sideoutputs.MaxBytes {
		return left, status.Error(codes.FailedPrecondition, "the farm does not have this action's console output")
	}
	raw, err := w.blobsFor(v, b).Read(v.Context(), cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes)))
	if err != nil {
		return left, err
	}
	x, err := sideoutputs.Decode(raw)
	if err != nil || max(0, row) >= len(x.Runs) {
		return left, err
	}
	return x.Runs[max(0, row)], nil
}
