package execution

import (
	"context"
	"fmt"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// result reads what the build of one action delivered.
func (s *Server) result(ctx context.Context, b *gavelv1.Build) (rowEnd, error) {
	m, err := s.manifest(ctx, b)
	if err != nil {
		return rowEnd{}, err
	}
	log, whole := s.log(ctx, [32]byte(b.Id), m.Status != build.StatusExited, maxLogBytes)
	if m.Status == build.StatusMissingOutput && !whole {
		return rowEnd{}, status.Errorf(codes.Unavailable, "build %x has not all outputs, and its log, which says why, has not come", b.Id)
	}
	return rowEnd{build: b, number: -1, manifest: m, log: log}, nil
}

// runMillis returns how long the builder ran a build, at least 1.
func runMillis(b *gavelv1.Build) int64 {
	if isEarly(b) {
		return max(1, b.CommittedMillis-b.StartedMillis)
	}
	return max(1, b.RunMillis)
}

// manifest reads the manifest that a build delivered.
func (s *Server) manifest(ctx context.Context, b *gavelv1.Build) (*build.Manifest, error) {
	sum, size := b.Manifest, b.ManifestBytes
	if isEarly(b) {
		sum, size = b.EarlyManifest, b.EarlyManifestBytes
	}
	if len(sum) != 32 {
		return nil, status.Errorf(codes.Internal, "build %x was delivered without a manifest", b.Id)
	}
	raw, err := s.read(ctx, cas.OfSum([32]byte(sum), int64(size)), build.MaxManifestBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the manifest: %w", err)
	}
	m := &build.Manifest{}
	if err := wire.Decode(raw, m); err != nil {
		return nil, fmt.Errorf("reading the manifest: %w", err)
	}
	return m, nil
}

// compose returns the result of an action as clients read it. late says that the command was stopped
// at its time limit.
func (s *Server) compose(ctx context.Context, a *action.Action, end rowEnd) (r *repb.ActionResult, late bool, err error) {
	m, log := end.manifest, end.log
	r, trees, err := a.Result(m)
	if err != nil {
		return nil, false, err
	}
	if err := s.put(ctx, trees); err != nil {
		return nil, false, err
	}
	if err := share(ctx, m, trees); err != nil {
		return nil, false, err
	}
	if m.Status == build.StatusMissingOutput {
		refused, rest := whyMissing(log)
		if refused {
			r.ExitCode = 1
		}
		if len(m.Outputs) > 0 {
			log = rest
		}
	}
	r.StdoutRaw, r.ExecutionMetadata = log, end.metadata()
	return r, m.Status == build.StatusTimeout, nil
}

// source names where a result comes from, where REAPI names a worker.
func (e rowEnd) source() string {
	switch {
	case e.direct != nil:
		return directPrefix + e.direct.WorkerName
	case e.number >= 0:
		return RowOf([32]byte(e.build.Id), e.number)
	}
	return WorkerOf([32]byte(e.build.Id))
}

// metadata says who made a result and when, by this machine's clock.
func (e rowEnd) metadata() *repb.ExecutedActionMetadata {
	now := time.Now()
	if e.direct != nil {
		began, ended := timestamppb.New(now.Add(-e.direct.Took)), timestamppb.New(now)
		return &repb.ExecutedActionMetadata{
			Worker: e.source(), QueuedTimestamp: began, WorkerStartTimestamp: began,
			ExecutionStartTimestamp: began, ExecutionCompletedTimestamp: ended, WorkerCompletedTimestamp: ended,
		}
	}
	b := e.build
	last := max(b.SettledMillis, b.VerdictMillis, b.CommittedMillis)
	at := func(farmMillis int64) *timestamppb.Timestamp {
		return timestamppb.New(now.Add(time.Duration(farmMillis-last) * time.Millisecond))
	}
	return &repb.ExecutedActionMetadata{
		Worker: e.source(), QueuedTimestamp: at(b.SubmittedMillis), WorkerStartTimestamp: at(b.AwardedMillis),
		ExecutionStartTimestamp: at(b.StartedMillis), ExecutionCompletedTimestamp: at(b.CommittedMillis), WorkerCompletedTimestamp: at(last),
	}
}
