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

// Unkept is a special exit code for a result that is passed to Cache.Keep but must not be cached, for example because
// the command failed. Keep then only compares. It finds the build that the result's metadata names. It checks whether
// results that clients uploaded for the same action agree with that build's result.
const Unkept = -1

// maxAhead limits early uploads. An action is uploaded while it is still being looked up in the cache only if at most
// maxAhead actions are running. When more are running, they will probably be batched into one build, which is uploaded
// as a whole.
const maxAhead = 4

// cache answers actions from the action cache, and offers each result to the cache once it has a verdict. If another
// request is building an equal action, this stage waits for that request and then asks the cache again.
type cache struct {
	next    *translate
	results Cache
	note    Note
	claims  *claimer
	earlier *resume
	order   *liveOrder
	tasks   *tasks
	log     *slog.Logger
	far     bool         // see Config.Far
	running atomic.Int64 // the number of c.execute calls in progress
}

// Execute implements Executor.
func (c *cache) Execute(ctx context.Context, a Action) (Answer, error) {
	a.claim = c.claims.claim(a, c.order.requiredChecks())
	return a.claim.outlast(ctx, func(ctx context.Context) (Answer, error) { return c.execute(ctx, a) })
}

func (c *cache) execute(ctx context.Context, a Action) (Answer, error) {
	few := c.running.Add(1) <= maxAhead
	defer c.running.Add(-1)
	// The client has already missed the cache, but a second lookup may hit: an account gets another account's verified result
	// only after it has uploaded the inputs.
	if !a.Fresh {
		if c.far && few {
			a.ahead = c.next.begin(ctx, a)
		}
		known, follows, err := c.lookup(ctx, a)
		if follows = follows && c.mayFollow(ctx, &a); follows {
			a.claim.follow(ctx)
			known, err = c.results.Lookup(ctx, a, c.order.requiredChecks())
			a.ahead = nil // the farm's platforms may have changed meanwhile
		}
		if err == nil || ctx.Err() != nil {
			a.claim.end(false)
			if err != nil {
				return Answer{}, ctx.Err()
			}
			return Answer{Result: known, Cached: true, Followed: follows}, nil
		}
	}
	a.claim.build()
	a.kept = make(chan struct{})
	answer, err := c.next.Execute(ctx, a)
	if err != nil {
		close(a.kept)
		a.claim.end(ctx.Err() == nil)
		return answer, err
	}
	if answer.Final == nil {
		noted := c.note.begin(ctx, a.Metadata, answer.Noted())
		c.keep(ctx, a, answer)
		a.claim.end(true)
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
		a.claim.end(true)
	})
	return answer, nil
}

// lookup queries the cache. The result `follows` is true after a miss in a private pool, if another request is already
// building the action.
func (c *cache) lookup(ctx context.Context, a Action) (known *repb.ActionResult, follows bool, err error) {
	if _, pool := c.order.defaultTerms(); private(pool) {
		return a.claim.ask(ctx, a, c.order.requiredChecks())
	}
	known, err = c.results.Lookup(ctx, a, c.order.requiredChecks())
	return known, false, err
}

// mayFollow reports whether an action should wait for another request that is building an equal action. To decide, it
// first converts the action to the farm's form. An action with do_not_cache does not wait. Nor does an action that can
// resume an earlier build, because the other request's process may have died.
func (c *cache) mayFollow(ctx context.Context, a *Action) bool {
	if a.ahead == nil {
		p, err := c.next.prepare(ctx, *a)
		a.ahead = func() (*Prepared, error) { return p, err }
	}
	translated := *a
	var err error
	if translated.Prepared, err = a.ahead(); err != nil || translated.cacheless {
		return false
	}
	a.claim.translated(translated.Prepared)
	earlier, _, err := c.earlier.find(ctx, translated)
	return earlier == nil && err == nil
}

func (c *cache) keep(ctx context.Context, a Action, answer Answer) {
	a.Prepared = answer.Of
	if !answer.keepable() {
		if !a.cacheless && answer.Fault() == nil { // farms on earlier releases refuse the exit code Unkept
			_ = c.results.Keep(ctx, a, &repb.ActionResult{ExitCode: Unkept, ExecutionMetadata: answer.Result.ExecutionMetadata})
		}
		return
	}
	if err := c.results.Keep(ctx, a, answer.Result); err != nil {
		c.log.Warn("a result could not be stored in the action cache", "action", a.Name, "why", err)
	} else if answer.earlier { // this lookup records a cache hit, so that gavel confirm checks the resumed build even if it is old
		_, _ = c.results.Lookup(ctx, a, c.order.requiredChecks())
	}
}
