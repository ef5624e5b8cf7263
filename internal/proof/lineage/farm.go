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
}

// Farm answers questions about settled builds, as far as the caller may see them.
type Farm interface {
	// Producers returns the steps that made these files, the strongest of each file first.
	Producers(ctx context.Context, files []Sum) ([]Producer, error)
	// Evidence returns a proof's Genesis, Status, Builds and Blobs for these steps.
	Evidence(ctx context.Context, of []Producer) (*Proof, error)
}
