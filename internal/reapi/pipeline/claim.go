package pipeline

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/claims"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// claimsEvery is how often changed claims, and those of followers, are sent in one call.
	claimsEvery = 100 * time.Millisecond
	// claimsTimeout is the timeout of that call. It leaves time for a second try before the claims end.
	claimsTimeout = (claims.Lasts - claims.RenewEvery) / 2
	// A follower builds its action itself when no worker has had a build that this pipeline follows for stalledAfter,
	// or when no worker has had its own action's build for queuedAtMost. A busy farm would not start a second build sooner.
	stalledAfter = 30 * time.Second
	queuedAtMost = 5 * time.Minute
)

// Claims tells the farm which actions a pipeline builds, so that equal actions which run at once are one build.
type Claims interface {
	// Ask is Cache.Lookup. After a miss it also states a claim, and returns the answer or nil.
	Ask(ctx context.Context, a Action, o assurance.Order, c *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error)
	// Renew states claims, and returns an answer for each.
	Renew(ctx context.Context, all []*gavelv1.Claim) ([]*gavelv1.ClaimState, error)
}

// claimer keeps the claims of a pipeline's actions alive.
type claimer struct {
	to     Claims
	farm   *farm
	tasks  *tasks
	opened chan struct{} // wakes renew
	left   chan struct{} // ends its pause, so that a build is cancelled without delay

	mu      sync.Mutex // guards the fields below, and those of all claims
	open    map[*claim]bool
	awarded time.Time // when a followed build was last seen at a worker
}

// claim is the claim of one request.
type claim struct {
	*claimer
	says    *gavelv1.Claim
	state   *gavelv1.ClaimState // the last answer; nil before the first
	stated  bool                // the farm may know the claim
	due     time.Time           // when it must be stated again
	heard   chan struct{}       // takes a value after each try to state it
	early   bool                // its build's rebuilds may wait for idle workers
	hurried build.ID
	decided func(wanted bool) // see leave
}

func newClaimer(to Claims, f *farm, t *tasks) *claimer {
	c := &claimer{to: to, farm: f, tasks: t, opened: make(chan struct{}, 1), left: make(chan struct{}, 1), open: map[*claim]bool{}}
	t.all.Go(c.renew)
	return c
}

// claim makes the claim of an action. The farm hears of it by ask, or when it builds for RenewEvery.
func (all *claimer) claim(a Action, o assurance.Order) *claim {
	action := wire.NewHasher("claim").Text(a.Instance).Text(a.Name.String()).Sum()
	says := &gavelv1.Claim{Ticket: rand.Uint64(), Action: action[:], Stage: gavelv1.Claim_STAGE_ASKS, Pool: o.Pool, Validators: uint32(o.Validators), TestsOnce: o.TestsOnce}
	if a.User != nil {
		says.User = a.User.ID[:]
	}
	return &claim{claimer: all, says: says, heard: make(chan struct{}, 1), early: a.provisional}
}

// ask looks an action up. After a miss it reports whether another request builds the action.
func (c *claim) ask(ctx context.Context, a Action, o assurance.Order) (known *repb.ActionResult, follows bool, err error) {
	known, state, err := c.to.Ask(ctx, a, o, proto.CloneOf(c.says))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.stated = state, state != nil
	return known, state.GetOther() != gavelv1.ClaimState_OTHER_UNSPECIFIED, err
}

// enter moves a claim to a stage, which the farm hears after a delay at the latest. The caller holds c.mu.
func (c *claim) enter(stage gavelv1.Claim_Stage, delay time.Duration) {
	c.says.Stage, c.due, c.open[c] = stage, time.Now().Add(delay), true
	wake(c.opened)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// translated notes what the action is. Like advance, it does nothing for an action without a claim.
func (c *claim) translated(p *Prepared) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.says.Test = p.Action.Test
	}
}

// advance notes the action's build.
func (c *claim) advance(p Progress) {
	if c != nil && p.Build != (build.ID{}) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.says.Build = p.Build[:]
	}
}

// follow waits until the request that builds the action has finished, until this one must build it, or until the wait is
// too long. A build that a worker has is bounded by its own time limits.
func (c *claim) follow(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.enter(gavelv1.Claim_STAGE_FOLLOWS, 0)
	for since := time.Now(); ctx.Err() == nil; {
		switch c.state.GetOther() {
		case gavelv1.ClaimState_OTHER_AWARDED:
			since, c.awarded = time.Now(), time.Now()
		case gavelv1.ClaimState_OTHER_QUEUED:
			if waited := time.Since(since); waited > queuedAtMost || min(waited, time.Since(c.awarded)) > stalledAfter {
				return
			}
		default:
			return
		}
		c.mu.Unlock()
		select {
		case <-c.heard:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
}

// build says that the request builds its action.
func (c *claim) build() {
	c.mu.Lock()
	defer c.mu.Unlock()
	delay := claims.RenewEvery
	if c.state.GetOther() != gavelv1.ClaimState_OTHER_UNSPECIFIED { // the farm takes it for a follower
		delay = 0
	}
	c.enter(gavelv1.Claim_STAGE_BUILDS, delay)
}

// end ends a claim. finished says that the request has built its action, with or without a result.
func (c *claim) end(finished bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.stated:
		delete(c.open, c)
	case finished:
		c.enter(gavelv1.Claim_STAGE_FINISHED, 0)
	default:
		c.enter(gavelv1.Claim_STAGE_GONE, 0)
	}
}

// outlast calls execute, and returns when ctx ends. If the client has cancelled, execute goes on for as long as another
// request waits for its build.
func (c *claim) outlast(ctx context.Context, execute func(context.Context) (Answer, error)) (Answer, error) {
	work, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	var answer Answer
	var err error
	done := make(chan struct{})
	c.tasks.run(func() {
		defer close(done)
		defer stop(nil)
		defer context.AfterFunc(c.tasks.ctx, func() { stop(nil) })()
		answer, err = execute(work)
	})
	select {
	case <-done:
		return answer, err
	case <-ctx.Done():
	}
	cause, wanted := context.Cause(ctx), make(chan struct{}, 1)
	decided := func(goesOn bool) {
		if goesOn {
			wake(wanted)
		} else {
			stop(cause)
		}
	}
	if !errors.Is(cause, ErrCancelled) || !c.leave(decided) {
		stop(cause)
	}
	select {
	case <-done:
	case <-wanted:
	}
	return Answer{}, ctx.Err()
}

// leave asks the farm, again and again, whether another request waits for the build, and calls decided with each answer.
// It reports false if no request can be waiting.
func (c *claim) leave(decided func(wanted bool)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stated || c.says.Stage != gavelv1.Claim_STAGE_BUILDS {
		return false
	}
	c.decided = decided
	c.enter(gavelv1.Claim_STAGE_LEAVES, 0)
	wake(c.left)
	return true
}

// renew states the claims that are due, until the pipeline stops. It sleeps while there are none.
func (all *claimer) renew() {
	for {
		select {
		case <-all.tasks.ctx.Done():
			return
		case <-all.opened:
		}
		for more := true; more && retry.PauseOr(all.tasks.ctx, claimsEvery, all.left); {
			var due []*claim
			due, more = all.dueNow()
			for part := range slices.Chunk(due, claims.MaxAtOnce) {
				all.send(part)
			}
		}
	}
}

// dueNow returns the claims that must be stated, and reports whether any claim is open.
func (all *claimer) dueNow() (due []*claim, more bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	return slices.DeleteFunc(slices.Collect(maps.Keys(all.open)), func(c *claim) bool { return c.due.After(now) }), len(all.open) > 0
}

// send states claims, and acts on the answers.
func (all *claimer) send(due []*claim) {
	said := make([]*gavelv1.Claim, len(due))
	all.mu.Lock()
	for i, c := range due {
		said[i], c.stated = proto.CloneOf(c.says), true
		if c.says.Stage >= gavelv1.Claim_STAGE_FINISHED {
			delete(all.open, c)
		} else if c.says.Stage != gavelv1.Claim_STAGE_FOLLOWS {
			c.due = time.Now().Add(claims.RenewEvery)
		}
	}
	all.mu.Unlock()
	ctx, cancel := context.WithTimeout(all.tasks.ctx, claimsTimeout)
	defer cancel()
	states, err := all.to.Renew(ctx, said)
	all.mu.Lock()
	defer all.mu.Unlock()
	hurried := map[build.ID]bool{}
	for i, c := range due {
		if err == nil && len(states) == len(due) {
			c.state = states[i]
		} else if c.state.GetOther() == gavelv1.ClaimState_OTHER_AWARDED { // nobody says so any more
			c.state = &gavelv1.ClaimState{Other: gavelv1.ClaimState_OTHER_QUEUED}
		}
		if said[i].Stage == gavelv1.Claim_STAGE_LEAVES {
			c.decided(c.state.GetWanted())
		}
		if id := said[i].Build; c.early && c.state.GetWanted() && len(id) > 0 && build.ID(id) != c.hurried { // followers wait for the verdict
			c.hurried, hurried[build.ID(id)] = build.ID(id), true
		}
		wake(c.heard)
	}
	for id := range hurried {
		all.tasks.run(func() { all.farm.insist(build.RuleIdleRebuilds, build.TypeHurry, &build.Hurry{Build: id}) })
	}
}
