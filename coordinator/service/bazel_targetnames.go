package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

const (
	// maxNamed bounds the builds of one request for names.
	maxNamed = 500
	// These constants limit the search for a build's name in the records of Bazel invocations. maxNamingRuns is how many
	// invocations are read, beginning with the closest to the build in time. maxNamingNotes is the number of notes
	// (reported events) after which no further invocation is loaded.
	maxNamingRuns  = 32
	maxNamingNotes = 100_000
	// liveWithin limits the search for the name of a build that has no verdict yet. The name is looked for only in Bazel
	// invocations that still run, or have reported to the farm within this time.
	liveWithin = time.Minute
)

// Names implements gavelv1.InvocationsServer.
func (s invocations) Names(ctx context.Context, in *gavelv1.NamesRequest) (*gavelv1.InvocationNotes, error) {
	caller, leave, err := s.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !s.Known(caller) {
		return nil, status.Error(codes.PermissionDenied, "asking for the names of builds requires an account in this farm")
	}
	if len(in.Builds) > maxNamed {
		return nil, status.Errorf(codes.InvalidArgument, "the request names %d builds, want at most %d", len(in.Builds), maxNamed)
	}
	var builds []*gavelv1.Build
	for _, raw := range in.Builds {
		id, err := id32("build", raw)
		if err != nil {
			return nil, err
		}
		if b, _ := s.FindHere(ctx, id); b != nil { // a build that cannot be read has no name
			builds = append(builds, s.ViewFor(caller, b))
		}
	}
	notes, err := s.NamesOf(ctx, builds)
	notes = slices.CompactFunc(notes, func(a, b *gavelv1.InvocationNote) bool { return slices.Equal(a.Build, b.Build) })
	return &gavelv1.InvocationNotes{Notes: notes}, err
}

// NamesOf returns the Bazel targets of the actions in the given builds, from the invocations that the caller may see.
// Only invocations of a build's own requester are used, and only a limited number of them, so names may be missing.
// Each build's targets are followed by notes with its invocation's commit and project. After an error, NamesOf also
// returns the names found so far.
func (s *Server) NamesOf(ctx context.Context, builds []*gavelv1.Build) (names []*gavelv1.InvocationNote, _ error) {
	runs, err := s.TeamInvocations(ctx, "")
	if err != nil {
		return nil, err
	}
	loaded, read := map[*bazelruns.Run]map[string][]*gavelv1.InvocationNote{}, 0
	for _, b := range builds {
		for _, r := range s.runsNear(b, runs) {
			if loaded[r] == nil && read < maxNamingNotes {
				whole := *r
				if err := s.Bazel.Load(ctx, &whole); err != nil {
					return names, err
				}
				loaded[r], read = namesByBuild(&whole), read+len(whole.Actions)+len(whole.Targets)+len(whole.Console)
			}
			if found := loaded[r][string(b.Id)]; found != nil {
				names = append(names, found...)
				break
			}
		}
	}
	return names, nil
}

// runsNear returns the invocations that may have asked for a build, the nearest in time first.
func (s *Server) runsNear(b *gavelv1.Build, runs []*bazelruns.Run) (near []*bazelruns.Run) {
	began := s.now()
	if b.Verdict != "" && b.BeganWallMillis > 0 {
		began = time.UnixMilli(b.BeganWallMillis)
	}
	distance := func(r *bazelruns.Run) time.Duration { return max(0, r.First.Sub(began), began.Sub(r.Last)) }
	for _, r := range runs {
		if r.Account == build.ID(b.Requester) && (r.Count() > 0 || r.Jobs()) && (b.Verdict != "" || r.Outcome() == display.Running || distance(r) < liveWithin) {
			near = append(near, r)
		}
	}
	slices.SortStableFunc(near, func(x, y *bazelruns.Run) int { return cmp.Compare(distance(x), distance(y)) })
	return near[:min(len(near), maxNamingRuns)]
}

func namesByBuild(r *bazelruns.Run) map[string][]*gavelv1.InvocationNote {
	names := map[string][]*gavelv1.InvocationNote{}
	for _, n := range slices.Concat(r.Actions, r.Unfinished) {
		id := string(n.Build)
		if n.Target != "" {
			names[id] = append(names[id], &gavelv1.InvocationNote{Build: n.Build, Row: n.Row, Target: n.Target, Mnemonic: n.Mnemonic})
		}
	}
	for id := range names {
		if r.Commit != "" {
			names[id] = append(names[id], &gavelv1.InvocationNote{Build: []byte(id), Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: r.Commit})
		}
		if r.Project != "" {
			names[id] = append(names[id], &gavelv1.InvocationNote{Build: []byte(id), Mnemonic: display.ProjectMnemonic, Output: r.Project, Detail: r.Edits})
		}
	}
	return names
}
