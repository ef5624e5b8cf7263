package actioncache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// checkedResult is a result that has been compared with the build that delivered it, with the blobs that it refers to.
type checkedResult struct {
	*pipeline.Prepared
	result *repb.ActionResult // as it is kept
	blobs  []blob             // of its outputs, in directories too
	// streams are the blobs of standard output and standard error. Only the result's owner and its team may read them.
	streams []blob
	// public is true if accounts outside the team may get the result once it is verified. It is false for test reports and
	// declared logs. It is also false if an output is missing, because only the requesting client knows whether that is
	// acceptable.
	public bool
}

var errOtherAction = errors.New("the build that the result refers to ran a different action")

// trustedMetadata copies the worker and the timestamps from a result's metadata. It drops all other fields, because a client could
// put any text in them.
func trustedMetadata(m *repb.ExecutedActionMetadata) *repb.ExecutedActionMetadata {
	return &repb.ExecutedActionMetadata{
		Worker: m.GetWorker(), QueuedTimestamp: m.GetQueuedTimestamp(),
		WorkerStartTimestamp: m.GetWorkerStartTimestamp(), WorkerCompletedTimestamp: m.GetWorkerCompletedTimestamp(),
		ExecutionStartTimestamp: m.GetExecutionStartTimestamp(), ExecutionCompletedTimestamp: m.GetExecutionCompletedTimestamp(),
	}
}

// check verifies that the caller's build b delivered exactly the result r for the action d. p is the action translated
// into the farm's format, or nil if check must translate it. row is the action's index if the build is a shift, or -1.
func (s *Server) check(ctx context.Context, caller build.ID, d cas.Digest, p *pipeline.Prepared, b *build.Build, row int, r *repb.ActionResult) (*checkedResult, error) {
	if b.Requester != caller || b.State != build.Settled && b.State != build.Pricing {
		return nil, errors.New("the build that the result refers to is not yours, or has no result yet")
	}
	if p != nil {
		return s.compare(ctx, caller, p, b, row, r)
	}
	raw, command, err := s.config.Blobs.Encoded(ctx, caller, d)
	if err != nil {
		return nil, err
	}
	if p, err = pipeline.Prepare(ctx, cas.InProcess{Store: s.config.Blobs.View(caller)}, s.config.Platforms(caller), raw, command); err != nil {
		return nil, err
	}
	return s.compare(ctx, caller, p, b, row, r)
}

// compare verifies that build b delivered exactly the result r for p, which is the action in the farm's format.
func (s *Server) compare(ctx context.Context, caller build.ID, p *pipeline.Prepared, b *build.Build, row int, r *repb.ActionResult) (*checkedResult, error) {
	m, err := s.result(ctx, caller, b, p.Action, row)
	if err != nil {
		return nil, err
	}
	run, err := s.annexRun(ctx, caller, b, row)
	if err != nil {
		return nil, err
	}
	want, trees, files, err := pipeline.ResultOf(p.Action, m, run)
	if err != nil {
		return nil, err
	}
	got := proto.CloneOf(r)
	got.StdoutRaw, got.StderrRaw, got.ExecutionMetadata = nil, nil, nil
	if !proto.Equal(got, want) || !matchesInline(r.StdoutRaw, run.Stdout) || !matchesInline(r.StderrRaw, run.Stderr) {
		return nil, errors.New("the build that the result refers to delivered a different result")
	}
	got.StdoutRaw, got.StderrRaw, got.ExecutionMetadata = r.StdoutRaw, r.StderrRaw, trustedMetadata(r.ExecutionMetadata)
	c := &checkedResult{Prepared: p, result: got, public: m.Status == build.StatusExited}
	for _, d := range append(files, slices.SortedFunc(maps.Keys(trees), func(a, b cas.Digest) int { return strings.Compare(a.Hash, b.Hash) })...) {
		c.blobs = append(c.blobs, blob{d.Sum(), uint64(d.Size)})
	}
	for _, printed := range []sideoutputs.Blob{run.Stdout.Plain, run.Stderr.Plain} {
		if printed.Size > 0 {
			c.streams = append(c.streams, blob(printed))
		}
	}
	// Nobody has checked the digest of an encrypted stream. It may be that of another account's blob, which a hit would share.
	if missing, err := s.config.Blobs.View(caller).Missing(ctx, digestsOf(c.streams)); err != nil {
		return nil, err
	} else if len(missing) > 0 {
		return nil, fmt.Errorf("its stdout or stderr blob %s has not been uploaded", missing[0])
	}
	c.public = c.public && !p.Action.Test && len(p.Action.Reports) == 0 && hasAll(m, p.Action.Outputs)
	pipeline.Describe(got.ExecutionMetadata, false, pipeline.ComparedOf(p.Action, m, b.StreamsCompared(), row))
	return c, nil
}

// matchesInline reports whether raw, the inline copy of an output stream, is either empty or the complete stream.
func matchesInline(raw []byte, s sideoutputs.Stream) bool {
	return len(raw) == 0 || cas.Of(raw) == s.Plain.Digest()
}

// hasAll reports whether a result has every declared output.
func hasAll(m *build.Manifest, declared []string) bool {
	return !slices.ContainsFunc(declared, func(path string) bool {
		_, found := slices.BinarySearchFunc(m.Outputs, path, func(o build.Output, path string) int { return strings.Compare(o.Path, path) })
		return !found && path != "."
	})
}
