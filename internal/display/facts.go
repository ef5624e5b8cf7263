package display

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// Facts is a build together with the blobs that are needed to compute its Overview. A field is nil if the reader cannot
// read its blob.
type Facts struct {
	Build  *gavelv1.Build
	Action *action.Action
	// Result is the build's manifest. It is read only for a shift, or for a build with expected output digests.
	Result *build.Manifest
	// Rows are the results of a shift's actions.
	Rows []*build.Manifest
}

// Blobs adapts a cas.Opener to the interface storedaction.Reader.
type Blobs struct{ cas.Opener }

// Read reads a small blob whole.
func (b Blobs) Read(ctx context.Context, d cas.Digest) ([]byte, error) {
	return cas.ReadAll(ctx, b.Opener, d)
}

// ReadOverview reads the facts of a build. A file that the store lacks or hides is no error. After an error the facts
// have what was read before it.
func ReadOverview(ctx context.Context, from storedaction.Reader, b *gavelv1.Build) (*Facts, error) {
	f := &Facts{Build: b}
	if err := f.read(ctx, from); err != nil && !errors.Is(err, cas.ErrNotFound) {
		return f, fmt.Errorf("reading build %.6x: %w", b.Id, err)
	}
	return f, nil
}

func (f *Facts) read(ctx context.Context, from storedaction.Reader) (err error) {
	b := f.Build
	if len(b.ActionDigest) != len(build.ID{}) {
		return nil
	}
	if f.Action, err = storedaction.Action(ctx, from, cas.OfSum(build.ID(b.ActionDigest), int64(b.ActionBytes))); err != nil {
		return err
	}
	handedOut := b.Delivered && len(b.Manifest) == len(build.ID{}) && b.ManifestBytes <= build.MaxManifestBytes && assurancepb.Contradicted(b) == nil
	if !handedOut || !f.needsResult() {
		return nil
	}
	raw, err := from.Read(ctx, cas.OfSum(build.ID(b.Manifest), int64(b.ManifestBytes)))
	if err != nil {
		return err
	}
	m := new(build.Manifest)
	if err := wire.Decode(raw, m); err != nil {
		return err
	}
	f.Result = m
	if f.RowCount() > 0 && m.Status == build.StatusExited && m.ExitCode == 0 {
		f.Rows, err = action.Split(m, f.RowCount(), func(d cas.Digest) ([]byte, error) { return from.Read(ctx, d) })
	}
	return err
}

func (f *Facts) needsResult() bool { return f.RowCount() > 0 || len(f.Build.Expected) > 0 }

// RowCount returns the number of actions in a shift, and 0 for another build.
func (f *Facts) RowCount() int {
	if f.Action != nil {
		return f.Action.Rows()
	}
	return int(f.Build.Rows)
}

// Whole returns the overview of the build. A shift has failed if one of its actions has.
func (f *Facts) Whole() *Overview {
	o := overviewOf(f.Build, -1)
	if n := f.RowCount(); n > 0 {
		o.Name, o.rows = "A shift of "+words.Count(n, "action"), n
	} else {
		o.describe(f.Action)
	}
	if i := slices.IndexFunc(f.Rows, func(m *build.Manifest) bool { return len(m.Outputs) > 0 }); i >= 0 {
		var paths []string
		for _, out := range f.Rows[i].Outputs {
			paths = append(paths, out.Path)
		}
		o.Name, o.title = o.Name+": "+paths[0], Name("", "", paths...)
	}
	switch {
	case o.Outcome != Passed || !f.needsResult():
	case f.RowCount() > 0 && f.Rows != nil:
		o.setOutcome(f.failedRows())
	case f.RowCount() == 0 && f.Result != nil:
		o.setOutcome(f.unexpected())
	default:
		o.Outcome = Ended
	}
	return o
}

// Row returns the overview of one action in a shift (a build that runs many short actions). The argument `row` is the
// action's index, and a is the action itself, or nil. The time and the cost are those of the whole shift.
func (f *Facts) Row(row int, a *action.Action) *Overview {
	o := overviewOf(f.Build, row)
	o.describe(a)
	switch {
	case o.Outcome != Passed:
	case row < len(f.Rows):
		o.setOutcome(rowEnding(f.Rows[row]))
	default:
		o.Outcome = Ended
	}
	return o
}

func rowEnding(m *build.Manifest) string {
	return commandFailure(m.Status.String(), m.ExitCode, m.Signal)
}

func (f *Facts) failedRows() string {
	failed := 0
	for _, m := range f.Rows {
		if rowEnding(m) != "" {
			failed++
		}
	}
	if failed == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %s failed", failed, words.Count(len(f.Rows), "action"))
}

func (f *Facts) unexpected() string {
	for _, e := range f.Build.Expected {
		if !slices.ContainsFunc(f.Result.Outputs, func(o build.Output) bool { return o.Path == e.Path && bytes.Equal(o.Digest[:], e.Digest) }) {
			return e.Path + " does not have the expected digest"
		}
	}
	return ""
}

// Shown returns an action as lists and pages show it. The word "withheld" replaces a withheld command and its variables.
func Shown(a *action.Action) *action.Action {
	if a.Salt == nil {
		return a
	}
	shown := *a
	shown.Argv = []string{"withheld"}
	shown.Env = nil
	return &shown
}

// describe sets the name, command, project and commit from an action. The name is the action's first output, or else
// its program.
func (o *Overview) describe(a *action.Action) {
	if a == nil || len(a.Argv) == 0 {
		return
	}
	a = Shown(a)
	o.Name, o.Command = a.Argv[0], a.Argv
	if len(a.Outputs) > 0 {
		o.Name = a.Outputs[0]
	}
	o.title = nameOf(a)
	repository, commit, _ := attest.ParseSource(a.Source) // most actions name no source
	o.project, o.Commit = ProjectOf(repository), commit
}
