package rerunreasons

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/explain"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// cacheMiss implements explain.Question.CacheMiss for the jobs of gavel run. It names no cause if it cannot find both
// builds.
func (s *Server) cacheMiss(ctx context.Context, earlier, now *gavelv1.InvocationNote) string {
	var builds []*build.Build
	for _, n := range []*gavelv1.InvocationNote{earlier, now} {
		if len(n.Build) != len(build.ID{}) {
			return ""
		}
		b, err := s.farm.Find(ctx, build.ID(n.Build))
		if err != nil {
			return ""
		}
		builds = append(builds, b)
	}
	return whyNotCached(builds[0], builds[1])
}

// whyNotCached returns why the cache did not answer the submission of b with an earlier build of the same action, or "".
func whyNotCached(earlier, b *build.Build) string {
	sameRule := earlier.CIRule != build.ID{} && earlier.CIRule == b.CIRule
	switch {
	case !b.Terms.Cached:
		return ""
	case earlier.Requester != b.Requester && !sameRule:
		return explain.OtherAccount
	case b.Sequence > earlier.Sequence+raftfsm.MaxSettled:
		return explain.Forgotten
	}
	return ""
}
