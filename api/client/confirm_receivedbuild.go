package client

import (
	"bytes"
	"context"
	"errors"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// givenBuild is a finished build whose result the account may have received.
type givenBuild struct {
	*gavelv1.Build
	assurance assurance.Assurance
	early     bool // the account may have read the builder's result before the verdict
	recorded  bool // a coordinator recorded that the account read the result before the verdict
	withheld  bool // other machines contradicted the result, so the Remote Execution API (REAPI) front end did not hand it out

	actions []numberedAction  // nil if the account cannot read the actions
	results []*build.Manifest // the delivered result of each action; nil if no result can be read
}

// wholeBuild stands for an entire build, where the index (row) of one action in a batch of actions is expected.
const wholeBuild = -1

// assuranceOf returns the assurance of one row of the delivered result: how well other machines checked it.
func (b *givenBuild) assuranceOf(row int) assurance.Assurance {
	if row == wholeBuild || b.RowChecks == nil {
		return b.assurance
	}
	return assurancepb.OfRow(b.Build, row)
}

// refuted reports whether the farm delivered a result for the row (action) that must not be used, because the result is
// withdrawn, is contradicted or has no verdict.
func (b *givenBuild) refuted(row int) bool {
	return b.Delivered && b.assuranceOf(row).Meets(assurance.Order{}) != nil
}

// withheldFromClients reports whether the result of one action of build b was kept from Bazel, although the farm
// delivered the build. The argument `row` is the action's index in a batch of actions, or wholeBuild. The server that
// Bazel calls never hands out an action's result from a batch if that result is contradicted or has no verdict.
func (b *givenBuild) withheldFromClients(row int) bool {
	a := b.assuranceOf(row)
	a.Withdrawn = false // ignore a withdrawal, because clients may have received the row before it was withdrawn
	return b.withheld && b.RowChecks == nil || row != wholeBuild && a.Meets(assurance.Order{}) != nil
}

// notReproducible reports whether a row is not reproducible: its result differs on each run or on each machine.
func (b *givenBuild) notReproducible(row int) bool {
	return errors.Is(b.assuranceOf(row).Meets(assurance.Confirmed()), assurance.ErrNotReproducible)
}

// unconfirmedEarlyRuns returns the builder's runs whose results the account may have received before the verdict, and that the
// verdict then did not confirm.
func (b *givenBuild) unconfirmedEarlyRuns() (out []*gavelv1.Attempt) {
	for _, a := range b.Attempts {
		if b.early && committedAsBuilder(a) && (!b.Delivered || b.notReproducible(wholeBuild) || b.refuted(wholeBuild) || !bytes.Equal(a.Result, b.Result)) {
			out = append(out, a)
		}
	}
	return out
}

func committedAsBuilder(a *gavelv1.Attempt) bool {
	return a.Round == build.RoundFirst.String() && a.Seat == 0 && len(a.Commitment) > 0
}

// resultOf returns the delivered result of a row, or nil if there is none that the account can read.
func (b *givenBuild) resultOf(row int) *build.Manifest {
	if b == nil || max(0, row) >= len(b.results) {
		return nil
	}
	return b.results[max(0, row)]
}

// isInLog reports whether the transparency log has a result for the row (action). A row that hit a resource limit is
// left out of its shift's result.
func (b *givenBuild) isInLog(row int) bool {
	m := b.resultOf(row)
	return m != nil && b.State != build.Pricing.String() && (row == wholeBuild || !m.Status.ResourceLimit())
}

// reportedStep returns one action of the build as a step, with the result and the verdict that the farm reports for it.
func (b *givenBuild) reportedStep(a numberedAction) *gather.Step {
	s := undecidedStep(lineage.Step{Build: build.ID(b.Id), Row: a.number}, a.Action)
	s.Checked = lineage.Checked{Assurance: b.assuranceOf(a.number), Result: b.resultOf(a.number), Verdict: b.Verdict, Once: b.Once}
	if !b.Delivered {
		s.Assurance.Verdict = assurance.Undecided
	}
	for _, run := range b.Attempts {
		if a.number == wholeBuild && len(run.Manifest) == len(lineage.Sum{}) && len(run.WorkerId) == len(build.ID{}) {
			s.Runs = append(s.Runs, lineage.Run{Worker: build.ID(run.WorkerId), Digest: build.RowDigest(s.Action, lineage.Sum(run.Manifest))})
		}
	}
	return s
}

// undecidedStep returns a gather.Step that describes action a and has no verdict.
func undecidedStep(step lineage.Step, a *action.Action) *gather.Step {
	s := &gather.Step{Step: step, Recipe: &lineage.Recipe{Argv: a.Argv, Outputs: a.Outputs, Reports: a.Reports, Test: a.Test}}
	s.Assurance.Verdict = assurance.Undecided
	if a.Digest != (cas.Digest{}) {
		s.Action = a.Digest.Sum()
	}
	return s
}

type blobSource interface {
	cas.Store
	cas.Fetcher
}

// loadActionsAndResults loads the actions and the delivered results of a build.
func (b *givenBuild) loadActionsAndResults(ctx context.Context, store blobSource) (err error) {
	if b.actions, err = actionsOf(ctx, store, b.Build); err == nil && b.Delivered {
		b.results, err = resultsOf(ctx, store, b.Manifest, b.ManifestBytes, b.actions)
	}
	if errors.Is(err, cas.ErrNotFound) { // the farm has deleted the blob, or it belongs to another account
		b.actions, b.results = nil, nil
		return nil
	}
	return err
}

func succeeded(m *build.Manifest) bool {
	return m.Status == build.StatusMissingOutput || m.Status == build.StatusExited && m.ExitCode == 0
}

// numberedAction pairs an action with its index in a shift (a build that runs many short actions). The index is -1 if
// the build is not a shift.
type numberedAction struct {
	*action.Action
	number int
}

// unknownAction is a placeholder for actions that the account cannot read.
var unknownAction = numberedAction{&action.Action{Argv: []string{}, Outputs: []string{}}, -1}

func actionsOf(ctx context.Context, store blobSource, b *gavelv1.Build) ([]numberedAction, error) {
	a, err := storedaction.Action(ctx, storedReader{store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil || a.Rows() == 0 {
		return []numberedAction{{a, -1}}, err
	}
	rows, err := a.ReadRows(func(d cas.Digest) ([]byte, error) { return storedReader{store}.Read(ctx, d) })
	out := make([]numberedAction, len(rows))
	for i, r := range rows {
		out[i] = numberedAction{r, i}
	}
	return out, err
}

// resultsOf returns one result per action of a build. It returns no results for a shift that failed as a whole.
func resultsOf(ctx context.Context, store blobSource, manifest []byte, size uint64, of []numberedAction) ([]*build.Manifest, error) {
	m, err := resultdiff.ReadManifest(ctx, store, manifest, size)
	switch {
	case err != nil:
		return nil, err
	case of[0].number < 0:
		return []*build.Manifest{m}, nil
	case m.Status != build.StatusExited || m.ExitCode != 0:
		return nil, nil
	}
	return action.Split(m, len(of), func(d cas.Digest) ([]byte, error) { return storedReader{store}.Read(ctx, d) })
}
