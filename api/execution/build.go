package execution

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// build has the farm build an action, and waits until it has a result.
func (s *Server) build(ctx context.Context, j *job, p *Prepared, client []byte, r request) (*gavelv1.Build, error) {
	info, err := s.config.Farm.Info(ctx)
	if err != nil {
		return nil, err
	}
	terms, err := s.terms(ctx, info, p.Action, p.InputBytes)
	if err != nil {
		return nil, err
	}
	if err := s.put(ctx, p.Blobs); err != nil {
		return nil, err
	}
	if r.verified {
		terms.SamplePPM = draw.PPM
	}
	id, ok, err := s.earlier(ctx, terms.ActionDigest)
	if err != nil {
		return nil, err
	}
	order := terms.Order()
	before := order // for a build from before, whose tools may have changed since
	if i := slices.IndexFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Name == terms.Pool }); i >= 0 {
		before.Tools = info.Pools[i].Tools
	}
	if ok {
		j.change(func() { j.build = id })
		if b, err := s.await(ctx, j, id, false); err != nil || deliverable(b, before) == nil {
			return b, err
		}
	}
	resubmitted := 0
	for try := range uint64(maxTries) {
		b, err := s.once(ctx, j, client, terms, try, !r.certain)
		if err != nil {
			return nil, err
		}
		old := b.SubmittedMillis < info.FarmMillis
		repeats := old && !r.resumed
		if isEarly(b) && !repeats {
			return b, nil
		}
		if isEarly(b) {
			if b, err = s.await(ctx, j, [32]byte(b.Id), false); err != nil {
				return nil, err
			}
		}
		if repeats && (r.fresh || !b.Delivered || assured.Of(b).Failed) || old && b.Delivered && deliverable(b, before) != nil {
			continue // a build from before, whose result is not to be repeated
		}
		if err = deliverable(b, order); err == nil {
			return b, nil
		}
		if !old && assured.Contradicted(b) != nil {
			s.record(ctx, b, false)
		}
		if !b.Delivered || resubmitted == assured.MaxResubmissions {
			return nil, err
		}
		resubmitted++
		s.config.Log.Warn("an action is submitted again", "why", status.Convert(err).Message())
	}
	return nil, status.Errorf(codes.ResourceExhausted, "the action was tried %d times in a few minutes", maxTries)
}

// deliverable returns nil if a client may have the result of a build that has ended.
func deliverable(b *gavelv1.Build, o assurance.Order) error {
	if !b.Delivered {
		return undelivered(b)
	}
	if err := assured.Of(b).Meets(o); err != nil {
		return status.Errorf(codes.FailedPrecondition, "build %x: %s built it, and %v", b.Id, b.Winner, err)
	}
	return nil
}

// undelivered says why a build has no result.
func undelivered(b *gavelv1.Build) error {
	code := codes.FailedPrecondition // Bazel does not try again
	switch b.Verdict {
	case build.Expired.String(), build.NoBids.String(), build.TooFew.String():
		code = codes.Unavailable
	case build.Cancelled.String():
		code = codes.Canceled
	}
	hint := ""
	if b.Verdict == build.NoBids.String() {
		hint = "; gavel proxy --max-price offers more"
	}
	return status.Errorf(code, "build %x ended %s: %s%s", b.Id, b.Verdict, b.Reason, hint)
}

// once submits an action for the given time, follows the build, and keeps account of its cost. See await
// for early.
func (s *Server) once(ctx context.Context, j *job, client []byte, terms *build.Terms, try uint64, early bool) (*gavelv1.Build, error) {
	most := terms.Budget + terms.Priority
	spend, err := s.purse.hold(ctx, most)
	if err != nil {
		return nil, err
	}
	if err := s.valid(); err != nil {
		spend(0)
		return nil, err
	}
	id, err := s.submit(ctx, client, terms, try)
	if err != nil {
		if !errors.Is(err, errRefused) && (errors.Is(err, api.ErrOutcomeUnknown) || ctx.Err() != nil) {
			spend(most) // it may run
		} else {
			spend(0)
		}
		return nil, err
	}
	j.change(func() { j.build = id })
	b, err := s.await(ctx, j, id, early)
	if err == nil && b.State == build.Settled.String() {
		spend(s.costOnce(b))
		return b, nil
	}
	s.work.Go(func() { s.settle(id, most, spend) })
	return b, err
}

// costOnce is what a build cost, if this order has not counted it yet.
func (s *Server) costOnce(b *gavelv1.Build) escrow.Credits {
	if s.config.Total == 0 {
		return 0 // nobody counts
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	id := [32]byte(b.Id)
	if s.paid[id] || b.SubmittedMillis < s.since {
		return 0
	}
	s.paid[id] = true
	return costOf(b)
}

// settle spends what a build cost, once that is known.
func (s *Server) settle(id [32]byte, most escrow.Credits, spend func(escrow.Credits)) {
	for most > 0 && retry.Pause(s.ctx, settleEvery) {
		b, err := s.config.Farm.Farm().GetBuild(s.ctx, &gavelv1.GetBuildRequest{Build: id[:]})
		if err == nil && b.State == build.Settled.String() {
			spend(s.costOnce(b))
			return
		}
	}
	spend(most)
}

// earlier returns a build of the action that an earlier process with this key has submitted and
// that still runs. The farm forgets after some minutes which request a build answered.
func (s *Server) earlier(ctx context.Context, action build.ID) (id [32]byte, ok bool, err error) {
	if UserIn(ctx).ID != (User{}).ID { // a build does not say for which user it runs
		return id, false, nil
	}
	select {
	case s.listing <- struct{}{}:
		defer func() { <-s.listing }()
	case <-ctx.Done():
		return id, false, ctx.Err()
	}
	if s.running == nil {
		account, err := s.config.Farm.Account(ctx)
		if err != nil {
			return id, false, err
		}
		list, err := s.config.Farm.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: maxEarlier})
		if err != nil {
			return id, false, err
		}
		s.running = map[build.ID][32]byte{}
		for _, b := range list.Builds {
			if string(b.Requester) == string(account[:]) && b.State != build.Settled.String() && b.SubmittedMillis < s.since {
				s.running[build.ID(b.ActionDigest)] = [32]byte(b.Id)
			}
		}
	}
	id, ok = s.running[action]
	delete(s.running, action)
	return id, ok, nil
}

// errRefused is in the error of a submission that the farm has not taken.
var errRefused = errors.New("the farm has too much to do")

// submit submits an action for the given time. The same key, action and time are the same request,
// for which the farm gives the same build for some minutes, so that other processes can go on
// with it.
func (s *Server) submit(ctx context.Context, client []byte, terms *build.Terms, try uint64) ([32]byte, error) {
	request := wire.NewHasher("execution").Fixed(terms.ActionDigest).Text(terms.Pool).U64(try).Sum()
	if u := UserIn(ctx); u.ID != (User{}).ID { // so that no user follows or cancels another's build
		request = wire.NewHasher("execution of a user").Fixed(request).Fixed(u.ID).Sum()
	}
	for begun := time.Now(); ; {
		receipt, err := s.config.Farm.DoAs(ctx, [16]byte(request[:16]), build.TypeSubmit, &build.Submit{Terms: *terms})
		refused := new(api.RefusedError)
		switch {
		case err == nil && len(receipt.Subject) == 32:
			return [32]byte(receipt.Subject), nil
		case err == nil:
			return [32]byte{}, status.Error(codes.Internal, "the farm's receipt names no build")
		case errors.As(err, &refused) && (refused.Code == build.CodeBusy || refused.Code == build.CodeNotReady), status.Code(err) == codes.ResourceExhausted:
			if !retry.Pause(ctx, time.Second) {
				return [32]byte{}, fmt.Errorf("%w: %w", errRefused, ctx.Err())
			}
			if err := s.valid(); err != nil {
				return [32]byte{}, fmt.Errorf("%w: %w", errRefused, err)
			}
			continue
		case errors.As(err, &refused) && refused.Code == build.CodeFunds && s.purse.others(terms.Budget+terms.Priority):
			if !retry.Pause(ctx, time.Second) { // what other builds of this account may cost comes back, but for what they do cost
				return [32]byte{}, fmt.Errorf("%w: %w", errRefused, ctx.Err())
			}
			continue
		case errors.As(err, &refused) && (refused.Code == build.CodeTooFew || refused.Code == build.CodePlatform && terms.Platform == "host") && time.Since(begun) < workersPatience:
			if !retry.Pause(ctx, time.Second) {
				return [32]byte{}, fmt.Errorf("%w: %w", errRefused, ctx.Err())
			}
			continue
		case errors.As(err, &refused):
			return [32]byte{}, s.lacking(ctx, client, status.Error(codes.FailedPrecondition, refused.Detail))
		}
		return [32]byte{}, err
	}
}

// await follows a build until it has a result, or if early is set and allowed, what its builder has
// committed to. If the client cancels, the farm gives it up.
func (s *Server) await(ctx context.Context, j *job, id [32]byte, early bool) (_ *gavelv1.Build, err error) {
	defer func() {
		if err != nil && errors.Is(context.Cause(ctx), errCancelled) {
			s.cancel(id)
		}
	}()
	for {
		for b, err := range s.config.Farm.WatchBuild(ctx, id) {
			if status.Code(err) == codes.ResourceExhausted && retry.Pause(ctx, time.Second) {
				break // another process with this key has many streams
			}
			if err != nil {
				return nil, err
			}
			if b.State == build.Settled.String() || b.State == build.Pricing.String() {
				return b, nil
			}
			if early && s.config.Early && isEarly(b) {
				return b, nil
			}
			if b.StartedMillis > 0 {
				j.change(func() { j.stage = repb.ExecutionStage_EXECUTING })
			}
		}
		if !retry.Pause(ctx, awaitPause) {
			return nil, ctx.Err()
		}
	}
}

// cancel asks the farm to give a build up.
func (s *Server) cancel(id [32]byte) {
	ctx, stop := context.WithTimeout(s.ctx, 10*time.Second)
	defer stop()
	if _, err := s.config.Farm.Do(ctx, build.TypeCancel, &build.Cancel{Build: id}); err != nil {
		s.config.Log.Warn("a build is not cancelled", "build", fmt.Sprintf("%x", id), "why", err)
	}
}
