// Package fetchproof gets the proof of a file from a farm, for verify, prove, confirm and the demo. It does not
// trust the farm's answers: it checks each proof that it reports on exactly as it would check a proof from a file.
package fetchproof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/verify/dossier"
)

// Gathered is a proof fetched from the farm, with the report of its check.
type Gathered struct {
	Proof   *lineage.Proof // nil if the farm has none; the report then says why. It has withheld commands until it is encoded
	Last    lineage.Step   // that made the file
	Report  *check.Report
	pending bool // it has none yet
}

// Gather fetches the proof of the request's file and checks it. Only the request says which farm is trusted. If
// provenances is true, the proof includes the workers' own provenance statements. The check also fails by the JUnit reports
// of the build that made the file, which no proof holds.
func Gather(ctx context.Context, farm *client.Farm, r check.Request, provenances bool) (*Gathered, error) {
	asked, err := r.Demands() // so a mistake in a flag shows before the walk
	if err != nil {
		return nil, Usage(err)
	}
	sum := asked.Artifact
	if r.Source != "" {
		if r.Checkout, err = check.OpenCheckout(ctx, r.Source); err != nil {
			return nil, cli.Refused(err)
		}
	}
	p, last, err := StepsOf(farm).find(ctx, &r, sum, gather.Options{Provenances: provenances})
	switch {
	case errors.Is(err, gather.ErrUnknown):
		return without(sum, "%v, as far as this key may see. Was it changed after its build, or built locally?%s", err, recoveryHint(farm)), nil
	case errors.Is(err, gather.ErrForeign):
		return without(sum, "%v. Give the --key that built it, or ask its owner for a proof (gavel prove)", err), nil
	case errors.Is(err, gather.ErrPending):
		g := without(sum, "%v. gavel confirm waits for all verdicts", err)
		g.pending = true
		return g, nil
	case err != nil:
		return nil, fmt.Errorf("gathering the steps that made %s: %w", r.File, refusal.Plain(err))
	}
	if r.Checkout != nil {
		p.Commit = r.Checkout.Commit
	}
	var refused error
	p.Provenance, refused = lineageclient.FetchProvenance(ctx, farm.Client, sum, last, p.Commit)
	r.Recoveries = append(slices.Clip(r.Recoveries), farm.Rosters().RecoveryID(farm.Cluster())) // the connection takes only accepted ones
	p = check.Narrow(p, sum)
	for i := range p.Builds {
		if !provenances {
			p.Builds[i].Provenances = nil
		}
	}
	r.Gathered = p.Public()
	report, err := r.Check(ctx)
	if err != nil {
		return nil, Usage(err)
	}
	if report.Genuine() && last.Row == lineage.Alone { // Bazel judges the actions of a shift by their statuses
		failure, err := farm.TestFailure(ctx, last.Build)
		if err != nil {
			return nil, err
		}
		if failure != "" {
			report.Fail("build %s: %s", shortid.Of(last.Build), failure)
		}
	}
	if refused != nil && report.Genuine() { // otherwise the report says why
		farm.Tell("the proof has no SLSA provenance, so it names no CI job: %v", refusal.Plain(refused))
	}
	return &Gathered{Proof: p, Last: last, Report: report}, nil
}

// Write writes the file of a proof, and returns its size.
func Write(path string, p *lineage.Proof, mode fs.FileMode) (sizeBytes int64, _ error) {
	raw, err := lineage.Encode(p)
	if err != nil {
		return 0, err
	}
	return int64(len(raw)), farmdir.WriteFile(path, raw, mode)
}

// recoveryHint returns a sentence, with a leading space, about the builds that a recovered farm has lost. It returns ""
// for a farm that was never recovered.
func recoveryHint(farm *client.Farm) string {
	r := farm.Rosters().LastRecovery()
	if r == nil {
		return ""
	}
	date := func(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }
	return fmt.Sprintf(" If it was built between %s and %s, the farm lost its build in recovery %.6x", date(r.Recovery.KeptMillis), date(r.Recovery.WallMillis), r.ID(farm.Cluster()))
}

func without(sum lineage.Sum, format string, args ...any) *Gathered {
	return &Gathered{Report: check.Failed(sum, fmt.Errorf(format, args...))}
}

// checkRegular returns a usage error unless path is a regular file. A pipe would be empty when the check reads it a second
// time.
func checkRegular(path string) error {
	if info, err := os.Stat(path); err != nil {
		return cli.Usage("FILE is missing: %w", err)
	} else if !info.Mode().IsRegular() {
		return cli.Usage("%s is not a regular file: name one file that the farm has built", path)
	}
	return nil
}

// Usage gives a *dossier.BadRequest the exit status for wrong usage. It returns other errors unchanged.
func Usage(err error) error {
	bad, ok := errors.AsType[*dossier.BadRequest](err)
	switch {
	case !ok:
		return err
	case bad.Malformed:
		return cli.Usage("%w", bad.Err)
	}
	return cli.Refused(bad.Err)
}
