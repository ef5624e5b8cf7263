package cheat

import (
	"context"
	"iter"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/worker"
)

// denier hides from the worker that it has given direct answers for a shift. The worker then runs the
// rows again, and commits to other results than it has signed.
type denier struct{ worker.Farm }

// Work implements worker.Farm.
func (d denier) Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error] {
	return func(yield func(*gavelv1.Assignments, error) bool) {
		for a, err := range d.Farm.Work(ctx) {
			for _, l := range a.GetLeases() {
				l.Answered = false
			}
			if !yield(a, err) {
				return
			}
		}
	}
}
