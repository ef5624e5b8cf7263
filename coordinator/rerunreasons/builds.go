package rerunreasons

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/bazelruns"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// explainAnyBuild explains why a build ran. For a build of gavel submit it explains the build itself, and otherwise the
// Bazel actions that the build contained.
func (s *Server) explainAnyBuild(ctx context.Context, caller build.ID, in *gavelv1.ExplainRequest) (*gavelv1.Explanation, error) {
	b, err := s.farm.Find(ctx, build.ID(in.Build))
	if err != nil {
		return nil, err
	}
	if b.Requester == caller && in.Row == nil && s.Submitted(ctx, b) {
		return s.OfBuild(ctx, b, callTimeout)
	}
	runs, err := s.farm.TeamInvocations(ctx, "")
	if err != nil {
		return nil, err
	}
	runs = slices.DeleteFunc(runs, func(r *bazelruns.Run) bool { return r.Account != b.Requester || r.Built+r.Failed == 0 })
	for _, listed := range runs[:min(len(runs), maxEarlierRuns)] {
		r := *listed // the list keeps no notes
		if err := s.farm.Bazel.Load(ctx, &r); err != nil {
			return nil, err
		}
		asked := requestedActions(&r, in)
		if slices.ContainsFunc(asked, func(n *gavelv1.InvocationNote) bool { return n.Kind != gavelv1.InvocationNote_KIND_CACHED }) {
			return s.OfActions(ctx, &r, asked, callTimeout)
		}
	}
	if b.Requester != caller {
		return nil, status.Errorf(codes.PermissionDenied, "another account submitted build %.6x: give that account's key with --key", b.ID)
	}
	return nil, status.Error(codes.FailedPrecondition, "no stored invocation includes this build. Give the Bazel invocation id and the target")
}

func digestOf(b *build.Build) cas.Digest {
	return cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes))
}

// actionOf returns the action of a build, or nil if its requester cannot read it.
func (s *Server) actionOf(ctx context.Context, b *build.Build) *action.Action {
	a, _ := s.farm.Blobs.Action(ctx, b.Requester, digestOf(b)) // the comparison reports a store that fails
	return a
}

// mayBeSubmitted reports whether a build could have come from gavel submit or gavel run, judging only by its record in
// the farm state. Submitted gives the exact answer.
func mayBeSubmitted(b *build.Build) bool {
	return b.Contest == nil && b.Order == (build.ID{}) && b.Terms.Size.Rows == 0
}

// Submitted reports whether a build is one of gavel submit or gavel run, and not one of Bazel's.
func (s *Server) Submitted(ctx context.Context, b *build.Build) bool {
	if !mayBeSubmitted(b) {
		return false
	}
	a := s.actionOf(ctx, b)
	return a == nil || a.Rows() == 0 && (!a.Annexed || a.LaterInputs || a.Source != "")
}

// buildsOf returns an account's builds in the farm state that may have come from gavel submit or gavel run, newest
// first. If `before` is not nil, it returns only builds that are older than that build.
func (s *Server) buildsOf(account build.ID, before *build.Build) (list []*build.Build) {
	s.farm.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Builds() {
			if before == nil && b.Requester == account && mayBeSubmitted(b) && len(list) < maxEarlierBuilds {
				list = append(list, b.Clone())
			} else if before != nil && b.ID == before.ID {
				before = nil
			}
		}
	})
	return list
}

// newestBuild returns an account's newest build of gavel submit, or nil.
func (s *Server) newestBuild(ctx context.Context, account build.ID) *build.Build {
	list := s.buildsOf(account, nil)
	if i := slices.IndexFunc(list, func(b *build.Build) bool { return s.Submitted(ctx, b) }); i >= 0 {
		return list[i]
	}
	return nil
}

// began returns when a build began. The farm's own clock stands still while the farm is stopped.
func (s *Server) began(b *build.Build) time.Time {
	now := time.Now()
	if wall := time.UnixMilli(s.farm.ViewFor(b.Requester, b).BeganWallMillis); wall.UnixMilli() > 0 && wall.Before(now) {
		return wall
	}
	var age int64
	s.farm.FSM.Read(func(st *raftfsm.State) { age = st.Now() - b.SubmittedAt })
	return now.Add(-time.Duration(age) * time.Millisecond)
}

// predecessorOf returns the newest earlier build with the same command or the same output paths, or nil. Output paths
// are compared because a job of gavel run keeps them when its command changes.
func (s *Server) predecessorOf(ctx context.Context, b *build.Build, a *action.Action) (*build.Build, error) {
	for _, earlier := range s.buildsOf(b.Requester, b) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if x := s.actionOf(ctx, earlier); x != nil && (buildsize.Key(x) == buildsize.Key(a) || len(a.Outputs) > 0 && slices.Equal(x.Outputs, a.Outputs)) {
			return earlier, nil
		}
	}
	return nil, nil
}

// OfBuild explains a build of gavel submit that the caller has submitted.
func (s *Server) OfBuild(ctx context.Context, b *build.Build, timeout time.Duration) (*gavelv1.Explanation, error) {
	a := s.actionOf(ctx, b)
	if a == nil {
		return nil, status.Errorf(codes.NotFound, "the store no longer has the command of build %.6x", b.ID)
	}
	asRun := func(b *build.Build) *explain.Run {
		note := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BUILT, Build: b.ID[:], Action: b.Terms.ActionDigest[:], ActionBytes: digestOf(b).Size}
		return &explain.Run{Actions: []*gavelv1.InvocationNote{note}, Store: storeOf(s.farm, b.Requester)}
	}
	run, searched := asRun(b), false
	e, err := s.trace(ctx, explain.Question{
		Run: run, Asked: run.Actions, Subject: "This build", Timeout: timeout,
		Page: func(*gavelv1.InvocationNote) string { return fmt.Sprintf("/build/%x", b.ID) },
		Earlier: func(ctx context.Context) (*explain.Run, error) {
			if searched {
				return nil, nil
			}
			searched = true
			earlier, err := s.predecessorOf(ctx, b, a)
			if earlier == nil {
				return nil, err
			}
			return asRun(earlier), nil
		},
	})
	if err == nil {
		e.Build, e.Date = fmt.Sprintf("%x", b.ID), s.began(b).UTC().Format(dateForm)
		e.Title = (&display.Overview{Command: a.OwnCommand()}).Line()
	}
	return e, err
}
