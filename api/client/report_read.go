package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/shortid"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/junit"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// readResult creates the report of a build, as far as its outcome needs it. It writes nothing. If withOutputs is true,
// it fetches the output list and the test reports.
func (f *Farm) readResult(ctx context.Context, store *client.Client, b *gavelv1.Build, withOutputs bool) (r *Report, err error) {
	r = NewReport(b)
	var beside sync.WaitGroup // fetches the overview in parallel with the other calls
	var unread error
	beside.Go(func() { r.Overview, unread = readOverview(ctx, store, b) })
	if withOutputs && r.Delivered {
		err = r.readOutputs(ctx, store, b)
		beside.Wait()
		err = cmp.Or(err, unread)
	}
	beside.Wait()
	if err != nil {
		return nil, f.explainHiddenBlob(ctx, b, err)
	}
	r.Tell(b)
	r.Reason = words.Sentences(r.testFailure(), r.Reason)
	r.SetOutcome(r.Judge())
	return r, nil
}

// TestFailure returns the reason why its JUnit reports fail a build whose command has succeeded. It returns "" if they
// do not, or if the farm no longer keeps the build or its reports, or shows them only to another account.
func (f *Farm) TestFailure(ctx context.Context, id [32]byte) (string, error) {
	tests, err := f.testsOf(ctx, id)
	if errors.Is(err, cas.ErrNotFound) || status.Code(err) == codes.NotFound || status.Code(err) == codes.PermissionDenied {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the test reports of build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	return tests.Failure(), nil
}

// testsOf counts the tests of a build. It returns nil if the build has no JUnit report.
func (f *Farm) testsOf(ctx context.Context, id [32]byte) (*Tests, error) {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil || len(b.Annex) == 0 {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	_, files, err := readAnnex(ctx, store, b)
	if err != nil {
		return nil, err
	}
	return junit.ReadTests(ctx, store, files)
}

// readOverview returns the overview of a build. With an error it returns an incomplete one, which may hide a failed
// action of a shift.
func readOverview(ctx context.Context, from cas.Opener, b *gavelv1.Build) (*display.Overview, error) {
	facts, err := display.ReadOverview(ctx, storedReader{from}, b)
	o := facts.Whole()
	if err == nil && facts.RowCount() > 0 && o.Outcome == display.Ended {
		err = fmt.Errorf("reading how the actions of build %s ended: %w", shortBuild(b), cas.ErrNotFound)
	}
	return o, err
}

// readOutputs adds what follows from the delivered result's lists of files.
func (r *Report) readOutputs(ctx context.Context, store *client.Client, b *gavelv1.Build) error {
	delivered, err := resultdiff.ReadManifest(ctx, store, b.Manifest, b.ManifestBytes)
	if err != nil {
		return err
	}
	streams, files, err := readAnnex(ctx, store, b)
	if err != nil {
		return err
	}
	r.Outputs, r.NotCompared, r.Streams = append(r.Outputs, regularFiles(delivered.Outputs)...), regularFiles(files), streams
	r.hasFiles = slices.ContainsFunc(slices.Concat(delivered.Outputs, files), func(o build.Output) bool { return o.Type != build.OutputDir })
	if len(b.Annex) > 0 {
		if r.Tests, err = junit.ReadTests(ctx, store, files); err != nil {
			return err
		}
		r.MissingReports = undelivered(storedAction(ctx, store, b).NotCompared(), &build.Manifest{Outputs: files})
		r.TestWarning = r.testWarning()
	}
	r.MissingOutputs = missingOutputs(ctx, store, b, delivered)
	r.Command = commandNotFound(ctx, store, b)
	r.DeadLinks = DeadLinks(delivered)
	return r.noteGuessable(ctx, store, delivered)
}
