package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// This file lists the results that an account may have got within some time. The farm records only the builds, so each of their rows counts.

// addGiven adds results to the list of results to check. It first adds those of the builds in the argument `given`,
// oldest first. Then it adds the cache hits that came from other builds.
func (l *checkList) addGiven(ctx context.Context, store blobSource, given []*givenBuild, hits []lineage.Step) error {
	hitRows := map[build.ID][]int{}
	for _, s := range hits {
		hitRows[s.Build] = append(hitRows[s.Build], s.Row)
	}
	listed := map[build.ID]bool{}
	for _, b := range given {
		err := b.loadActionsAndResults(ctx, store)
		if err == nil {
			err = l.addUnconfirmedEarly(ctx, store, b)
		}
		if err != nil {
			return fmt.Errorf("checking build %s: %w", shortBuild(b.Build), refusal.Plain(err))
		}
		l.addDelivered(b, hitRows[build.ID(b.Id)])
		listed[build.ID(b.Id)] = true
	}
	for _, s := range hits {
		if !listed[s.Build] {
			l.add(resultcheck.Answer{Step: s, Logged: true}, origin{})
		}
	}
	return nil
}

// addDelivered adds the delivered results of a build to the list. hitRows are the build's rows (actions) whose results
// the account got from the cache.
func (l *checkList) addDelivered(b *givenBuild, hitRows []int) {
	if !b.Delivered {
		return
	}
	l.omitIfUnpriced(b)
	if b.actions == nil { // a teammate's build, or one whose blobs are gone
		for _, row := range hitRows {
			said := b.reportedStep(numberedAction{unknownAction.Action, row})
			l.add(resultcheck.Answer{Step: said.Step, Logged: true, Said: said}, origin{view: b.Build})
		}
		if len(hitRows) == 0 && !b.withheldFromClients(wholeBuild) {
			l.addRow(b, unknownAction, nil)
		}
	}
	for i, m := range b.results {
		a := b.actions[i]
		// Nothing is built from a failure, so it matters only if the action may also succeed.
		matters := succeeded(m) || b.notReproducible(a.number) || b.Once && a.Test
		if matters && !b.withheldFromClients(a.number) {
			l.addRow(b, a, nil)
		}
	}
}

// addUnconfirmedEarly adds to the list the builder's results that the account may have received before the verdict, if the
// verdict did not clearly confirm them.
func (l *checkList) addUnconfirmedEarly(ctx context.Context, store blobSource, b *givenBuild) error {
	for _, run := range b.unconfirmedEarlyRuns() {
		early := resultcheck.Early{Worker: idOf(run.WorkerId), Slashed: run.Slashed}
		if b.actions == nil {
			l.addRow(b, unknownAction, new(early))
			continue
		}
		var results []*build.Manifest
		err := cas.ErrNotFound
		if len(run.Manifest) > 0 {
			results, err = resultsOf(ctx, store, run.Manifest, run.ManifestBytes, b.actions)
		}
		switch {
		case err == nil:
		case !errors.Is(err, cas.ErrNotFound):
			return err
		case b.recorded, len(run.Manifest) == 0: // the builder's result was deleted or never validly revealed, so any row may be wrong
			for _, a := range b.actions {
				l.addRow(b, a, new(early))
			}
		}
		for i, m := range results {
			if succeeded(m) {
				early.Result = cas.Of(m.Bytes()).Sum()
				early.Files = m.Outputs
				l.addRow(b, b.actions[i], new(early))
			}
		}
	}
	return nil
}

func (l *checkList) addRow(b *givenBuild, a numberedAction, early *resultcheck.Early) {
	said := b.reportedStep(a)
	l.add(resultcheck.Answer{Step: said.Step, Logged: b.isInLog(a.number), Said: said, Early: early}, origin{view: b.Build})
}

// addRefutedDirect adds to the list the direct answers that the farm could not confirm. It includes answers whose blobs
// have been deleted.
func (l *checkList) addRefutedDirect(ctx context.Context, store blobSource, all []*gavelv1.FallenAnswer) error {
	slices.SortStableFunc(all, func(a, b *gavelv1.FallenAnswer) int { return cmp.Compare(a.GivenMillis, b.GivenMillis) })
	for _, a := range all {
		if err := l.addDirect(ctx, store, a); err != nil {
			return fmt.Errorf("checking a direct answer from %s: %w", a.WorkerName, refusal.Plain(err))
		}
	}
	return nil
}

func (l *checkList) addDirect(ctx context.Context, store blobSource, a *gavelv1.FallenAnswer) error {
	if len(a.ActionDigest) != len(build.ID{}) {
		return fmt.Errorf("the action digest has %d bytes, want 32", len(a.ActionDigest))
	}
	digest := cas.OfSum(build.ID(a.ActionDigest), int64(a.ActionBytes))
	of, err := storedaction.Action(ctx, storedReader{store}, digest)
	if errors.Is(err, cas.ErrNotFound) {
		of = &action.Action{Digest: digest}
	} else if err != nil {
		return err
	}
	early := &resultcheck.Early{Result: idOf(a.ManifestDigest), Worker: idOf(a.Worker)}
	if m, err := resultdiff.ReadManifest(ctx, store, a.ManifestDigest, a.ManifestBytes); err == nil {
		early.Files = m.Outputs
	} else if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	said := undecidedStep(lineage.Step{Build: idOf(a.Build), Row: int(a.Row)}, of)
	said.Verdict = a.Verdict
	l.add(resultcheck.Answer{Step: said.Step, Said: said, Early: early}, origin{direct: directAnswer(a.WorkerName, a.Worker, a.ActionDigest, a.ManifestDigest, a.Signature)})
	return nil
}

// idOf converts the bytes of an id or a digest to a build.ID. It returns the zero ID if raw has the wrong length.
func idOf(raw []byte) build.ID {
	if len(raw) != len(build.ID{}) {
		return build.ID{}
	}
	return build.ID(raw)
}
