package provenancesigner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/protocol/lineageclient"
)

// File implements gavelv1.ProvenanceServer.
func (s *Server) File(ctx context.Context, in *gavelv1.FileProvenanceRequest) (*gavelv1.FileProvenanceResponse, error) {
	caller, leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	g := &graph{Farm: s.steps()}
	if g.file, err = lineageclient.Sum(in.File); err == nil && in.Step != nil {
		g.last = new(lineage.Step)
		*g.last, err = lineageclient.Step(in.Step)
	}
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid request: %v", err)
	}
	proof, last, err := g.walk(ctx)
	if err != nil {
		return nil, err
	}
	evidence, err := s.open(proof)
	if err != nil {
		return nil, err
	}
	facts, err := evidence.facts(last)
	if err != nil {
		return nil, refusal{err}
	}
	if facts.Below, err = g.earlierSteps(evidence, last); err != nil {
		return nil, refusal{err}
	}
	job, err := s.jobOf(ctx, caller, in.Commit, g.makers(last))
	if err != nil {
		return nil, err
	}
	bundle, err := s.sign(facts.File(g.file, job))
	return &gavelv1.FileProvenanceResponse{Bundle: bundle}, err
}

// graph wraps the lineage index for one walk through the steps that made a file. It remembers the index's answer about
// each step.
type graph struct {
	lineage.Farm
	file lineage.Sum
	last *lineage.Step // unless nil, the walk begins there

	made  []lineage.Producer // of the file
	tried map[lineage.Step]lineage.Producer
}

// Producers implements lineage.Farm.
func (g *graph) Producers(ctx context.Context, files []lineage.Sum, beside ...lineage.Step) (all []lineage.Producer, _ error) {
	found, err := g.Farm.Producers(ctx, files, beside...)
	for _, p := range found {
		if p.File == g.file {
			g.made = append(g.made, p)
		}
		if p.File != g.file || g.last == nil || p.Build != g.last.Build || p.Row == g.last.Row {
			all = append(all, p)
		}
	}
	return all, err
}

// Evidence implements lineage.Farm.
func (g *graph) Evidence(ctx context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	for _, p := range of {
		if !p.Refuted || p.Assurance.Withdrawn { // else the proof has the refuted result
			g.tried[p.Step] = p
		}
	}
	return g.Farm.Evidence(ctx, of)
}

// checkTrusted returns nil if the farm vouches for a producer's files: the step succeeded, was not refuted, and was not found
// to be non-reproducible.
func checkTrusted(p lineage.Producer) error {
	switch err := p.Assurance.Meets(assurance.Order{Succeeded: true}); {
	case err != nil:
		return err
	case p.Refuted:
		return errRefuted
	case p.Assurance.Verdict == assurance.NotReproducible:
		return fmt.Errorf("the result %w", assurance.ErrNotReproducible)
	}
	return nil
}

var errRefuted = errors.New("the result was refuted")

// walk returns the file's proof and the proof's last step. It fails unless the farm vouches for every step.
func (g *graph) walk(ctx context.Context) (*lineage.Proof, lineage.Step, error) {
	g.tried = map[lineage.Step]lineage.Producer{}
	var o gather.Options
	if g.last != nil {
		o.Build = g.last.Build
	}
	proof, last, err := gather.File(ctx, g, g.file, o)
	if _, isStatus := status.FromError(err); !isStatus {
		return nil, last.Step, refusal{err}
	} else if err != nil {
		return nil, last.Step, err
	}
	for _, b := range proof.Builds {
		for _, a := range b.Actions {
			step, err := lineage.Step{Build: b.ID, Row: a.Row}, errRefuted
			if len(a.Refuted) == 0 {
				err = checkTrusted(g.tried[step])
			}
			if err != nil {
				return nil, last.Step, refusal{fmt.Errorf("it depends on step %s: %w", provenance.Name(step), err)}
			}
		}
	}
	return proof, last.Step, nil
}

// earlierSteps returns all steps of the file's proof except the last one. Their order is the same at every coordinator.
func (g *graph) earlierSteps(e *opened, last lineage.Step) (steps []provenance.Earlier, _ error) {
	for _, b := range e.builds {
		for _, a := range b.Actions {
			r, err := lineage.ParseAction(e.blobs[a.Digest])
			if err != nil {
				return nil, err
			}
			if step := (lineage.Step{Build: b.ID, Row: a.Row}); step != last {
				steps = append(steps, provenance.Earlier{Step: step, Assurance: g.tried[step].Assurance, Source: r.Source})
			}
		}
	}
	return steps, nil
}

// makers returns the steps that made the file, beginning with the step given as `last`. Another step is included only
// if the caller may read it and the farm vouches for it (see checkTrusted).
func (g *graph) makers(last lineage.Step) []lineage.Step {
	steps := []lineage.Step{last}
	for _, p := range g.made {
		if p.Readable && checkTrusted(p) == nil && !slices.Contains(steps, p.Step) {
			steps = append(steps, p.Step)
		}
	}
	return steps
}
