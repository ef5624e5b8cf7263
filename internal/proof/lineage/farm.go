package lineage

import (
	"context"
	"errors"

	"gavel/internal/assurance"
)

// Producer is a step that has a file among its outputs.
type Producer struct {
	Step
	File      Sum
	Path      string // among the step's outputs
	Assurance assurance.Assurance
	// Refuted is true if the file comes from a result that the farm did not uphold. Such a result need not be forged: it
	// may differ only because the action is not reproducible.
	Refuted bool
	// Own is true if the caller's account or team ordered the step or received its result.
	Own bool
	// Readable is true if the caller may read the step's command and inputs.
	Readable bool
	// These flags say which accounts have used the step's action, by ordering it or by receiving its result. Others is true
	// if the caller's account has not. Beside refers to the steps that were passed to Farm.Producers in the argument
	// `beside`: it is true if an account that ordered one of them has used this action. All CI jobs that log in under the
	// same CI rule count as one account.
	Others, Beside bool
}

// Output returns the file with its path in Bazel's usual layout.
func (p Producer) Output() Output {
	path, _ := GeneratedPath(p.Path)
	return Output{path, p.File}
}

// MaxBeside is the maximum number of `beside` steps in one call of Farm.Producers.
const MaxBeside = 32

// ErrExpired means that a farm no longer has the evidence of a step.
var ErrExpired = errors.New("the farm no longer has the step's evidence")

// Farm answers questions about settled builds, as far as the caller may see them.
type Farm interface {
	// Producers returns the steps that made these files. For each file, the caller's own steps come first, ordered from the
	// best verified to the worst. The list may be shortened, but never omits a step that the argument `beside` names.
	Producers(ctx context.Context, files []Sum, beside ...Step) ([]Producer, error)
	// Evidence returns a proof's Genesis, Status, Builds and Blobs for these steps. An error may match ErrExpired.
	Evidence(ctx context.Context, of []Producer) (*Proof, error)
}

// ActionPath stands in a question about producers in place of a file's path. The digest then names an action, and the
// answer has that action's confirmed runs.
const ActionPath = "action"
