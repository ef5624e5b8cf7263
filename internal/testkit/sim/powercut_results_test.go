package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// What a build leaves beside its proof, and how the test of power cuts checks it. A power cut once emptied 67 of 81 logs.

const reportFile = "report"

// reporter is a mixer that also prints a line, and writes its input into a report.
type reporter struct{ mixer }

// Run implements sandbox.Runner.
func (r reporter) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	result, err := r.mixer.Run(ctx, s)
	_, errLog := io.WriteString(s.Log, "mixed\n")
	in, errIn := os.ReadFile(filepath.Join(s.InputDir, s.WorkDir, s.Argv[2]))
	report := append([]byte("read "), in...)
	return result, errors.Join(err, errLog, errIn, os.WriteFile(filepath.Join(s.OutputDir, reportFile), report, 0o644))
}

// hasWholeLog checks that a build's log has text between its two marks.
func hasWholeLog(ctx context.Context, c *api.Client, id build.ID) error {
	var empty []bool
	for chunk, err := range c.ReadLog(ctx, id, false) {
		if err != nil {
			return err
		}
		empty = append(empty, seal.EmptyLog(chunk.Data))
	}
	if !slices.Equal(empty, []bool{true, false, true}) {
		return fmt.Errorf("the log is not whole: it has %d chunks, want a line between two marks", len(empty))
	}
	return nil
}

// hasReport checks that a build's report can be downloaded.
func hasReport(ctx context.Context, c *api.Client, id build.ID) error {
	b, err := c.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return err
	}
	store := must(client.New([]grpc.ClientConnInterface{c.CASConn()}, client.Options{}))
	raw, err := cas.ReadAll(ctx, store, cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes)))
	if err != nil {
		return fmt.Errorf("reading the list of reports: %w", err)
	}
	files := must(sideoutputs.Decode(raw)).Runs[0].Files
	if len(files) != 1 {
		return fmt.Errorf("the build has %d reports", len(files))
	}
	if _, err := cas.ReadAll(ctx, store, cas.OfSum(files[0].Digest, int64(files[0].Size))); err != nil {
		return fmt.Errorf("reading the report: %w", err)
	}
	return nil
}

// listsAnswers checks that the record of answers has an early answer for each of these builds.
func listsAnswers(ctx context.Context, c *api.Client, recorded []build.ID) error {
	const window = 7 * 24 * time.Hour // all cuts share one clock, and each takes a simulated minute
	given, err := c.Given(ctx, &gavelv1.GivenRequest{WindowMillis: window.Milliseconds()})
	if err != nil {
		return fmt.Errorf("reading the record of answers: %w", err)
	}
	for _, id := range recorded {
		if !slices.ContainsFunc(given.Builds, func(g *gavelv1.GivenBuild) bool { return build.ID(g.Id) == id && g.Early }) {
			return fmt.Errorf("the record of answers lacks build %x", id[:4])
		}
	}
	return nil
}
