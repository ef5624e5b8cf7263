package pipeline

import (
	"context"
	"log/slog"
	"sync/atomic"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/internal/assurance"
)

// Cache is the farm's action cache. Each call acts for the account that requested the action.
type Cache interface {
	Lookup(ctx context.Context, a Action, o assurance.Order) (*repb.ActionResult, error)
	// Keep offers a result to the cache. The result's metadata identifies a build, and the farm caches the result
	// only if that build delivered exactly this result.
	Keep(ctx context.Context, a Action, r *repb.ActionResult) error
}

// Unkept is a special exit code for a result that is passed to Keep but must not be cached, for example because
// its build failed. Such a result only identifies a build. The cache then checks the results that clients have
// uploaded for the action against that build's result.
const Unkept = -1

// maxAhead is how many actions may be under way for one to be stored during its lookup. More actions probably share
// a shift, which is stored as a whole.
const maxAhead = 4

// cache answers actions from the action cache, and offers the cache each result
// that has a verdict.
type cache struct {
	next    *translate
	results Cache
	note    Note
	order   func() assurance.Order
	tasks   *tasks
	log     *slog.Logger
	far     bool         // see Config.Far
	running atomic.Int64 // calls of Execute
}

// Execute implements Executor.
func (c *cache) Execute(ctx context.Context, a Action) (Answer, error) {
	few := c.running.Add(1) <= maxAhead
	defer c.running.Add(-1)
	// The client's own lookup does not replace this one: only an account that has uploaded the inputs gets the
	// verified result of another.
	if !a.Fresh {
		if c.far && few {
			needed, stop := context.WithCancel(ctx)
			defer stop()
			a.ahead = c.next.begin(needed, a)
		}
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
		noted := c.note.begin(ctx, a.Metadata, answer.Noted())
		c.keep(ctx, a, answer)
		if err := noted(); err != nil {
			return Answer{}, err
		}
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
		if !a.cacheless && answer.Fault() == nil { // farms on earlier releases refuse this call
			_ = c.results.Keep(ctx, a, &repb.ActionResult{ExitCode: Unkept, ExecutionMetadata: answer.Result.ExecutionMetadata})
		}
		return
	}
	if err := c.results.Keep(ctx, a, answer.Result); err != nil {
		c.log.Warn("a result is not in the action cache", "action", a.Name, "why", err)
	} else if answer.earlier { // the lookup records a cache hit, so that gavel confirm checks this build even if it is old
		_, _ = c.results.Lookup(ctx, a, c.order())
	}
}
