package execution

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

// isEarly reports whether a build has no verdict yet, but a result that its builder has committed to.
func isEarly(b *gavelv1.Build) bool { return len(b.EarlyManifest) > 0 }

// isRandom reports whether a build gives another result each time, or on each machine. Then none is wrong.
func isRandom(b *gavelv1.Build) bool { return assured.Of(b).Verdict == assurance.NotReproducible }

// mayGive reports whether a client may have a result before the verdict. A failure must be confirmed
// first, so that one bad machine fails nobody's build, and so must what was refuted before.
func (s *Server) mayGive(m *build.Manifest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range m.Outputs {
		if _, refuted := s.refuted[cas.OfSum(m.Outputs[i].Digest, int64(m.Outputs[i].Size))]; refuted {
			return false
		}
	}
	return m.Status == build.StatusExited && m.ExitCode == 0
}

// record tells the farm that a builder's result is given early, or else that it is kept back, so that gavel confirm
// knows. It reports whether the farm has the record.
func (s *Server) record(ctx context.Context, b *gavelv1.Build, early bool) bool {
	err := s.config.Farm.Record(ctx, b.Id, early)
	if err != nil && ctx.Err() == nil {
		s.config.Log.Warn("the farm has no record of what became of a result", "build", fmt.Sprintf("%x", b.Id), "why", err)
	}
	return err == nil
}

// verdict waits for the verdict about a build that a client has a result of, however long the farm is away.
// It returns an error if the farm does not know the build or its account any more.
func (s *Server) verdict(ctx context.Context, id [32]byte) (*gavelv1.Build, error) {
	for {
		b, err := s.await(ctx, &job{changed: make(chan struct{})}, id, false)
		switch status.Code(err) {
		case codes.OK, codes.NotFound, codes.PermissionDenied, codes.Unauthenticated:
			return b, err
		}
		if !retry.Pause(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

// before returns the result of an action that is built alone and has no verdict yet. The seat is kept
// until it has one.
func (s *Server) before(ctx context.Context, j *job, p *Prepared, client []byte, r request, b *gavelv1.Build) (rowEnd, error) {
	kind := kindOf(r.metadata, p.Action)
	end, err := s.result(ctx, b)
	if err != nil || !s.mayGive(end.manifest) || !s.record(ctx, b, true) {
		if b, err = s.await(ctx, j, [32]byte(b.Id), false); err == nil && !b.Delivered {
			err = undelivered(b)
		} else if err == nil && assured.Contradicted(b) != nil {
			s.record(ctx, b, false)
			r.certain = true
			b, err = s.build(ctx, j, p, client, r)
		}
		if err != nil {
			return rowEnd{}, err
		}
		s.learn(kind, p.Action, b)
		return s.result(ctx, b)
	}
	last := make(chan rowEnd, 1)
	end.last = last
	leave := r.seat.keep()
	s.work.Go(func() {
		defer leave()
		defer close(last)
		b, err := s.verdict(s.ctx, [32]byte(b.Id))
		if err != nil || !b.Delivered {
			return
		}
		if assured.Contradicted(b) != nil {
			last <- rowEnd{alone: true}
			return
		}
		s.learn(kind, p.Action, b)
		if end, err := s.result(s.ctx, b); err == nil {
			last <- end
		} else {
			last <- rowEnd{alone: true}
		}
	})
	return end, nil
}

// confirm waits for the verdict about a result that a client was given early. The action cache gets the
// result that holds.
func (s *Server) confirm(p *Prepared, client []byte, r request, given *repb.ActionResult, early rowEnd) {
	var end rowEnd
	ok := false
	select {
	case end, ok = <-early.last:
	case <-s.ctx.Done():
	}
	random := end.random
	switch {
	case early.direct != nil:
		end, random, ok = s.judgeDirect(p, client, r, early.manifest, end, ok && !end.alone)
	case ok && end.alone:
		end, ok = s.again(p, client, r)
	}
	if !ok { // it may be right all the same: gavel confirm names it
		s.config.Log.Warn("a result that a client was given early was not confirmed", "from", early.source(), "action", r.action)
		s.closeDirect(early.direct, Outcome{})
		return
	}
	held := random || isRandom(end.build) || sameResult(early.manifest, end.manifest)
	if !held {
		s.refute(given, early, end)
		s.config.Notes.differs(r.metadata, given, "the early answer was not confirmed")
	} else if isRandom(end.build) {
		s.config.Notes.differs(r.metadata, given, end.build.Verdict)
	}
	// The client may go on as soon as gavel confirm returns, so the cache comes first.
	defer s.closeDirect(early.direct, Outcome{Held: held, Build: end.build, Row: end.number})
	result, _, err := s.compose(s.ctx, p.Action, end)
	if err != nil {
		s.config.Log.Warn("a result is not in the action cache", "action", r.action, "why", err)
		return
	}
	s.hold(result)
	s.remember(r.user.In(s.ctx), r.action, client, p.Action, result)
}

// again builds an action alone, because the shift has no verdict from which its client has a result.
func (s *Server) again(p *Prepared, client []byte, r request) (end rowEnd, ok bool) {
	at, err := s.sit(s.ctx, r)
	if err != nil {
		return end, false
	}
	defer at.leave()
	r.certain = true
	b, err := s.build(r.user.In(s.ctx), &job{changed: make(chan struct{})}, p, client, r)
	if err == nil {
		end, err = s.result(s.ctx, b)
	}
	if err != nil {
		s.config.Log.Warn("a result that a client has was not confirmed", "action", r.action, "why", err)
	}
	return end, err == nil
}

// sameResult reports whether two results have the same end and outputs.
func sameResult(a, b *build.Manifest) bool { return bytes.Equal(a.Bytes(), b.Bytes()) }

// maxRefuted bounds the files that are remembered as refuted.
const maxRefuted = 100_000

// refute notes that a result did not hold which a client has. last is what holds instead.
func (s *Server) refute(given *repb.ActionResult, early, last rowEnd) {
	b := cmp.Or(early.build, last.build)
	s.config.Log.Error("a client was given a result early that did not hold", "build", fmt.Sprintf("%x", b.Id), "from", early.source(), "outputs", len(given.OutputFiles)+len(given.OutputDirectories))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refuted == nil || len(s.refuted) > maxRefuted {
		s.refuted = map[cas.Digest][32]byte{}
	}
	for _, d := range filesOf(given) {
		s.refuted[d] = [32]byte(b.Id)
	}
}

// hold notes that a result has a verdict, so none of its files is refuted.
func (s *Server) hold(result *repb.ActionResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.refuted) > 0 {
		for _, d := range filesOf(result) {
			delete(s.refuted, d)
		}
	}
}

func filesOf(r *repb.ActionResult) (out []cas.Digest) {
	for _, f := range r.OutputFiles {
		if d, err := cas.FromProto(f.Digest); err == nil && d != cas.Empty {
			out = append(out, d)
		}
	}
	return out
}

// check refuses an action that would build on a result that did not hold.
func (s *Server) check(p *Prepared) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.refuted) == 0 {
		return nil
	}
	for _, d := range p.files() {
		if id, ok := s.refuted[d]; ok {
			return status.Errorf(codes.FailedPrecondition, "the input %s is a result of build %x that other machines did not confirm: remove what was built with it (bazel clean) and build again", d, id)
		}
	}
	return nil
}
