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
	"gavel/internal/reapi/dedup"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// claimsEvery is the interval between calls that send claims to the farm. A claim announces that a request wants to
	// build an action. The claim of a request that waits for another request's build is sent in every call. Other claims
	// are sent only when their renewal is due.
	claimsEvery = 100 * time.Millisecond
	// claimsTimeout is the timeout for sending claims. It leaves time for a second try before the claims expire.
	claimsTimeout = (dedup.Lasts - dedup.RenewEvery) / 2
	// stalledAfter and queuedAtMost limit how long a request waits for another request's build of an equal action, while
	// that build has no worker. After the limit, the waiting request builds the action itself.
	//
	// The usual limit is queuedAtMost. It is long, because a busy farm would not start a second build any sooner. The
	// shorter limit stalledAfter applies if none of the builds that this pipeline waits for has had a worker for that long.
	stalledAfter = 30 * time.Second
	queuedAtMost = 5 * time.Minute
)

// Claims tells the farm which actions a pipeline is building, so that concurrent equal actions share one build.
type Claims interface {
	// Ask looks up an action in the cache, like Cache.Lookup. After a miss it also sends the claim c, which tells the farm
	// that this request wants to build the action. The returned state says whether to build or to wait for another request.
	// It may be nil.
	Ask(ctx context.Context, a Action, o assurance.Order, c *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error)
	// Renew sends claims to the farm again. A claim announces that a request wants to build an action. The state that Renew
	// returns for each claim says whether to build, or to wait for another request.
	Renew(ctx context.Context, all []*gavelv1.Claim) ([]*gavelv1.ClaimState, error)
}

// claimer renews the claims of a pipeline's actions, so that they do not expire.
type claimer struct {
	to     Claims
	farm   *farm
	tasks  *tasks
	opened chan struct{} // wakes the goroutine claimer.renew when a claim is opened or changed
	left   chan struct{} // interrupts the pause in claimer.renew, so that a build is cancelled without delay

	mu      sync.Mutex // guards the fields below, and those of all claims
	open    map[*claim]bool
	awarded time.Time // the last time that any build which this pipeline follows was seen to have a worker
}

// claim tells the farm that one request is building an action, or is waiting for it.
type claim struct {
	*claimer
	says    *gavelv1.Claim
	state   *gavelv1.ClaimState // the farm's last reply; nil before the first reply
	stated  bool                // the claim may have reached the farm
	due     time.Time           // when the claim must be sent again
	heard   chan struct{}       // signalled after each attempt to send the claim
	early   bool                // the request accepts a provisional answer, so its validators may be waiting for idle workers
	hurried build.ID
	decided func(wanted bool) // set once the client has cancelled; each reply calls it with whether another request waits for the build
}

func newClaimer(to Claims, f *farm, t *tasks) *claimer {
	c := &claimer{to: to, farm: f, tasks: t, opened: make(chan struct{}, 1), left: make(chan struct{}, 1), open: map[*claim]bool{}}
	t.all.Go(c.renew)
	return c
}

// claim creates a claim, which tells the farm that this request wants to build the action. It does not send the claim.
// Usually the claim's method ask sends it, along with the cache lookup. Otherwise it is first sent when the action has
// been building for the duration dedup.RenewEvery.
func (all *claimer) claim(a Action, o assurance.Order) *claim {
	action := wire.NewHasher("claim").Text(a.Instance).Text(a.Name.String()).Sum()
	says := &gavelv1.Claim{Ticket: rand.Uint64(), Action: action[:], Stage: gavelv1.Claim_STAGE_ASKS, Pool: o.Pool, Validators: uint32(o.Validators), TestsOnce: o.TestsOnce}
	if a.User != nil {
		says.User = a.User.ID[:]
	}
	return &claim{claimer: all, says: says, heard: make(chan struct{}, 1), early: a.provisional}
}

// ask looks an action up in the cache. After a miss it reports whether another request is building the action.
func (c *claim) ask(ctx context.Context, a Action, o assurance.Order) (known *repb.ActionResult, follows bool, err error) {
	known, state, err := c.to.Ask(ctx, a, o, proto.CloneOf(c.says))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.stated = state, state != nil
	return known, state.GetOther() != gavelv1.ClaimState_OTHER_UNSPECIFIED, err
}

// enter records in the claim how far its request has got (the stage). It schedules the claim to be sent to the farm
// within the given delay. The caller holds c.mu.
func (c *claim) enter(stage gavelv1.Claim_Stage, delay time.Duration) {
	c.says.Stage, c.due, c.open[c] = stage, time.Now().Add(delay), true
	retry.Wake(c.opened)
}

// translated is called once the client's action has been converted to the farm's form. It records in the claim whether
// the action is a test. It does nothing if c is nil.
func (c *claim) translated(p *Prepared) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.says.Test = p.Action.Test
	}
}

func (c *claim) advance(p Progress) {
	if c != nil && p.Build != (build.ID{}) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.says.Build = p.Build[:]
	}
}

// follow waits while another request builds the action. It returns when the other request has finished, when this request must
// take over, or when the build has been queued too long. A running build needs no timeout here, because it has its own limits.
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

func (c *claim) build() {
	c.mu.Lock()
	defer c.mu.Unlock()
	delay := dedup.RenewEvery
	if c.state.GetOther() != gavelv1.ClaimState_OTHER_UNSPECIFIED { // the farm still lists this request as a follower
		delay = 0
	}
	c.enter(gavelv1.Claim_STAGE_BUILDS, delay)
}

// end releases a claim. finished is true if the request's build has ended, even with an error, and false if the request was
// cancelled or answered from the cache.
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

// outlast runs execute, and stops it when ctx ends. There is one exception: the client has cancelled, and another request waits for
// the same build. outlast then returns, and execute continues in the background for as long as such a request waits.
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
			retry.Wake(wanted)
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

// leave is called after the client has cancelled its request, to find out whether the build is still needed. From then
// on, each renewal of the claim asks the farm whether another request waits for the build. The reply goes to the
// callback `decided`. The result is false if no other request can be waiting.
func (c *claim) leave(decided func(wanted bool)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stated || c.says.Stage != gavelv1.Claim_STAGE_BUILDS {
		return false
	}
	c.decided = decided
	c.enter(gavelv1.Claim_STAGE_LEAVES, 0)
	retry.Wake(c.left)
	return true
}

// renew sends the claims that are due, until the pipeline stops. It sleeps while no claim is open.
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
			for part := range slices.Chunk(due, dedup.MaxAtOnce) {
				all.send(part)
			}
		}
	}
}

func (all *claimer) dueNow() (due []*claim, more bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	return slices.DeleteFunc(slices.Collect(maps.Keys(all.open)), func(c *claim) bool { return c.due.After(now) }), len(all.open) > 0
}

func (all *claimer) send(due []*claim) {
	said := make([]*gavelv1.Claim, len(due))
	all.mu.Lock()
	for i, c := range due {
		said[i], c.stated = proto.CloneOf(c.says), true
		if c.says.Stage >= gavelv1.Claim_STAGE_FINISHED {
			delete(all.open, c)
		} else if c.says.Stage != gavelv1.Claim_STAGE_FOLLOWS {
			c.due = time.Now().Add(dedup.RenewEvery)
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
		} else if c.state.GetOther() == gavelv1.ClaimState_OTHER_AWARDED { // the call failed, so the build may no longer have a worker
			c.state = &gavelv1.ClaimState{Other: gavelv1.ClaimState_OTHER_QUEUED}
		}
		if said[i].Stage == gavelv1.Claim_STAGE_LEAVES {
			c.decided(c.state.GetWanted())
		}
		if id := said[i].Build; c.early && c.state.GetWanted() && len(id) > 0 && build.ID(id) != c.hurried { // followers need the verdict, so start the validators now
			c.hurried, hurried[build.ID(id)] = build.ID(id), true
		}
		retry.Wake(c.heard)
	}
	for id := range hurried {
		all.tasks.run(func() { all.farm.insist(build.TypeHurry, &build.Hurry{Build: id}) })
	}
}
