package lineage

import (
	"context"

	"gavel/internal/assurance"
)

// Producer is a step that has a file among its outputs.
type Producer struct {
	Step
	File      Sum
	Path      string // among the step's outputs
	Assurance assurance.Assurance
	// Refuted says that the file is from an answer which the farm did not uphold.
	Refuted bool
	// Own says that the caller's account or team ordered the step or was given its result.
	Own bool
	// Readable says that the caller may have the step's command and inputs.
	Readable bool
	// Others says that the caller's account neither ordered the step's action nor was given its result. Beside says
	// that an account did which ordered one of the steps in the question. The jobs of one CI rule count as one account.
	Others, Beside bool
}

// Output returns the file with its path in Bazel's usual layout.
func (p Producer) Output() Output {
	path, _ := GeneratedPath(p.Path)
	return Output{path, p.File}
}

// MaxBeside is how many steps a question about producers may name.
const MaxBeside = 32

// Farm answers questions about settled builds, as far as the caller may see them.
type Farm interface {
	// Producers returns the steps that made these files. Of each file the caller's come first, and of these the
	// strongest. A step of beside is never left out.
	Producers(ctx context.Context, files []Sum, beside ...Step) ([]Producer, error)
	// Evidence returns a proof's Genesis, Status, Builds and Blobs for these steps.
	Evidence(ctx context.Context, of []Producer) (*Proof, error)
}
