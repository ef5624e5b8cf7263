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
	b, m, log := end.build, end.manifest, end.log
	worker := WorkerOf([32]byte(b.Id))
	if end.number >= 0 {
		worker = RowOf([32]byte(b.Id), end.number)
	}
	r, trees, err := a.Result(m)
	if err != nil {
		return nil, false, err
	}
	if err := s.put(ctx, trees); err != nil {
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
	r.StdoutRaw = log
	last := max(b.SettledMillis, b.VerdictMillis, b.CommittedMillis)
	at := func(farmMillis int64) *timestamppb.Timestamp {
		return timestamppb.New(time.Now().Add(time.Duration(farmMillis-last) * time.Millisecond))
	}
	r.ExecutionMetadata = &repb.ExecutedActionMetadata{
		Worker: worker, QueuedTimestamp: at(b.SubmittedMillis), WorkerStartTimestamp: at(b.AwardedMillis),
		ExecutionStartTimestamp: at(b.StartedMillis), ExecutionCompletedTimestamp: at(b.CommittedMillis), WorkerCompletedTimestamp: at(last),
	}
	return r, m.Status == build.StatusTimeout, nil
}
