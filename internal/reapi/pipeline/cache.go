package pipeline

import (
	"context"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/internal/assurance"
)

// Cache is the farm's action cache, for the user of an action.
type Cache interface {
	Lookup(ctx context.Context, a Action, o assurance.Order) (*repb.ActionResult, error)
	// Keep offers a result. The farm keeps it if the build that it names delivered exactly that.
	Keep(ctx context.Context, a Action, r *repb.ActionResult) error
}

// Unkept is the exit code of an offer that only names a build, such as one that failed. The cache keeps nothing of it,
// and compares the results that clients have uploaded with the build's.
const Unkept = -1

// cache answers from the action cache, and offers it each result that has a verdict.
type cache struct {
	next    Executor
	results Cache
	order   func() assurance.Order
	tasks   *tasks
	log     *slog.Logger
}

// Execute implements Executor.
func (c *cache) Execute(ctx context.Context, a Action) (Answer, error) {
	if !a.Fresh {
		if known, err := c.results.Lookup(ctx, a, c.order()); err == nil {
			return Answer{Result: known, Cached: true}, nil
		}
	}
	a.kept = make(chan struct{})
	answer, err := c.next.Execute(ctx, a)
	if err != nil {
		close(a.kept)
		return answer, err
	}
	if answer.Final == nil {
		c.keep(ctx, a, answer)
		return answer, nil
	}
	c.tasks.run(func() {
		defer close(a.kept)
		if final, err := answer.Final(); err == nil {
			c.keep(c.tasks.ctx, a, final)
		}
	})
	return answer, nil
}

func (c *cache) keep(ctx context.Context, a Action, answer Answer) {
	if a.Prepared = answer.Of; !answer.keepable() {
		if !a.cacheless && answer.Fault() == nil { // a farm of an earlier release refuses this
			_ = c.results.Keep(ctx, a, &repb.ActionResult{ExitCode: Unkept, ExecutionMetadata: answer.Result.ExecutionMetadata})
		}
		return
	}
	if err := c.results.Keep(ctx, a, answer.Result); err != nil {
		c.log.Warn("a result is not in the action cache", "action", a.Name, "why", err)
	} else if answer.earlier { // its build may be older than gavel confirm looks, and a hit is recorded
		_, _ = c.results.Lookup(ctx, a, c.order())
	}
}
