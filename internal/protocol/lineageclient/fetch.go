package lineageclient

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/lineage"
)

// This file asks a farm for the statements of steps and the provenance of files. It checks no signature. It returns an
// answer for every step that it was given.

// MaxSteps is how many steps one call may name.
const MaxSteps = 256

// ErrRefused means that the farm refuses to sign provenance for a file. The file's proof shows why.
var ErrRefused = errors.New("the farm refuses to sign provenance for the file")

// ProvenanceClient makes the calls. api.Client implements it.
type ProvenanceClient interface {
	Provenance() gavelv1.ProvenanceClient
}

// FetchProvenance fetches a file's signed provenance bundle, for lineage.Proof.Provenance. last is the step that made the
// file. If several CI jobs had the file, a commit that is not empty selects among them.
func FetchProvenance(ctx context.Context, c ProvenanceClient, file lineage.Sum, last lineage.Step, commit string) ([]byte, error) {
	out, err := c.Provenance().File(ctx, &gavelv1.FileProvenanceRequest{File: file[:], Step: StepMessage(last), Commit: commit})
	if status.Code(err) == codes.FailedPrecondition {
		return nil, fmt.Errorf("%w: %s", ErrRefused, status.Convert(err).Message())
	}
	return out.GetBundle(), err
}

// FetchRelease fetches the signed bundle of a release. steps are the release's jobs. It returns nil if the coordinator is
// too old to sign such a bundle.
func FetchRelease(ctx context.Context, c ProvenanceClient, steps []lineage.Step) ([]byte, error) {
	in := &gavelv1.StepStatementsRequest{Release: true}
	for _, s := range steps {
		in.Steps = append(in.Steps, StepMessage(s))
	}
	out, err := c.Provenance().Steps(ctx, in)
	if err != nil || !out.Release || len(out.Statements) != 1 {
		return nil, err
	}
	return out.Statements[0].Bundle, nil
}

// FetchStatement is the signed statement of a step, or why there is none.
type FetchStatement struct {
	lineage.Step
	Bundle  []byte
	Refused string
}

// FetchStatements fetches the signed statement of each step from the farm. It returns them in the order of the steps.
func FetchStatements(ctx context.Context, c ProvenanceClient, steps []lineage.Step) (out []FetchStatement, _ error) {
	for len(out) < len(steps) {
		in := &gavelv1.StepStatementsRequest{}
		for _, s := range steps[len(out):min(len(steps), len(out)+MaxSteps)] {
			in.Steps = append(in.Steps, StepMessage(s))
		}
		answer, err := c.Provenance().Steps(ctx, in)
		if err != nil {
			return nil, err
		}
		if n := len(answer.Statements); n == 0 || n > len(in.Steps) {
			return nil, fmt.Errorf("the farm returned %d statements, want 1 to %d", n, len(in.Steps))
		}
		for _, s := range answer.Statements {
			out = append(out, FetchStatement{steps[len(out)], s.Bundle, s.Refused})
		}
	}
	return out, nil
}
