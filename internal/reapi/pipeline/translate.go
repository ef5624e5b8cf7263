package pipeline

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
)

const (
	// maxMissingNamed limits the number of missing blobs that one error lists. A full list is about 1 MiB, which every
	// client accepts. The client uploads the listed blobs and retries. The next error then lists more.
	maxMissingNamed = 10_000
	// translationsAtOnce is the maximum number of input trees that are read concurrently. A tree may be large.
	translationsAtOnce = 28
)

// translate is the pipeline stage that converts a client's REAPI action to a gavel action, and the build's result to a REAPI result.
type translate struct {
	next   Executor
	store  *blobs
	info   func(context.Context) (*gavelv1.InfoResponse, error)
	key    *seal.PrivateKey // decrypts the commands' stdout and stderr in a pool with prices
	ownKey bool             // true if the coordinators lack the key; see Config.OwnKey
	tasks  *tasks
	turns  *semaphore.Weighted // limits concurrent translations to translationsAtOnce
}

// Execute implements Executor.
func (t *translate) Execute(ctx context.Context, a Action) (Answer, error) {
	if a.ahead == nil {
		a.ahead = func() (*Prepared, error) { return t.prepare(ctx, a) }
	}
	p, err := a.ahead()
	if err != nil {
		return Answer{}, err
	}
	a.Prepared, a.Fresh = p, a.Fresh || p.cacheless
	a.claim.translated(p)
	answer, err := t.next.Execute(ctx, a)
	if errors.As(err, new(refusedError)) {
		err = t.missingInputsError(ctx, a, err)
	}
	if err != nil {
		return Answer{}, err
	}
	if final := answer.Final; final != nil {
		answer.Final = caches.Once(func() (Answer, error) {
			last, err := final()
			if err != nil {
				return last, err
			}
			return t.compose(t.tasks.ctx, a, last)
		})
	}
	return t.compose(ctx, a, answer)
}

// begin translates an action and stores its blobs in the background. The returned function waits for both steps.
func (t *translate) begin(ctx context.Context, a Action) func() (*Prepared, error) {
	var p *Prepared
	var err error
	done := make(chan struct{})
	t.tasks.run(func() {
		defer close(done)
		if p, err = t.prepare(ctx, a); err == nil && t.store.PutAll(ctx, p.Blobs) == nil { // if storing fails, farm.send tries again
			p.stored = time.Now()
		}
	})
	return func() (*Prepared, error) { <-done; return p, err }
}

// prepare translates an action. It checks that the action's user owns the action and all its inputs. The farm checks only
// the account, so without this check a user could name another user's file by its digest, and copy the file with a command.
func (t *translate) prepare(ctx context.Context, a Action) (p *Prepared, err error) {
	if err := t.turns.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer t.turns.Release(1)
	info, err := t.info(ctx) // fetch it anew: the cached copy (lastInfo) may have an outdated table of platforms
	if err != nil {
		return nil, err
	}
	if a.User != nil {
		err = a.User.Blobs.Holds(ctx, a.Name)
	}
	if missing, ok := errors.AsType[*visibility.MissingError](err); ok {
		return nil, Missing(false, missing.Digests...)
	}
	var raw, command []byte
	if err == nil {
		raw, command, err = readAction(ctx, t.store, a.Name)
	}
	if err == nil {
		p, err = Prepare(ctx, t.store, platform.Of(info, t.image), raw, command)
	}
	if errors.Is(err, cas.ErrNotFound) { // the action exists, but an input directory is missing
		err = t.missingInputsError(ctx, a, err)
	}
	return p, err
}

// image looks up an image for t.prepare. It releases its slot in t.turns during the lookup, because the farm may take
// minutes to pull the image.
func (t *translate) image(ctx context.Context, name string) (platform.Image, error) {
	t.turns.Release(1)
	defer t.turns.Acquire(context.WithoutCancel(ctx), 1) // Acquire fails only when its context ends
	return t.store.Image(ctx, name)
}

// readAction reads an action and its command. If either blob is missing, it returns REAPI's error for missing blobs.
func readAction(ctx context.Context, from *blobs, d cas.Digest) (raw, command []byte, err error) {
	if raw, err = from.read(ctx, d, cas.MaxActionBytes); err == nil {
		if d, err = action.CommandDigest(raw); err == nil {
			command, err = from.read(ctx, d, cas.MaxWideCommandBytes)
		}
	}
	if errors.Is(err, cas.ErrNotFound) {
		err = Missing(false, d)
	}
	return raw, command, err
}

// missingInputsError returns an error that lists the action's missing inputs. If it finds none, it returns the original
// error, `why`.
func (t *translate) missingInputsError(ctx context.Context, a Action, why error) error {
	var m repb.Action
	if raw, err := t.store.read(ctx, a.Name, cas.MaxActionBytes); err != nil || proto.Unmarshal(raw, &m) != nil {
		return why
	}
	root, err := cas.FromProto(m.InputRootDigest)
	if err != nil {
		return why
	}
	var view Readable = t.store.Store
	if a.User != nil {
		view = a.User.Blobs
	}
	gone, err := tree.Missing(ctx, view, root)
	switch {
	case errors.Is(err, cas.ErrMalformed), errors.Is(err, cas.ErrTooLarge): // an upload cannot fix a malformed or oversized tree
		return err
	case err == nil && len(gone) > 0:
		return Missing(false, gone...)
	}
	return why
}

// Missing returns the REAPI error that tells a client which blobs to upload. It lists at most maxMissingNamed blobs.
func Missing(blake3 bool, ds ...cas.Digest) error {
	detail := &errdetails.PreconditionFailure{}
	for _, d := range ds[:min(len(ds), maxMissingNamed)] {
		detail.Violations = append(detail.Violations, &errdetails.PreconditionFailure_Violation{Type: "MISSING", Subject: cas.Resource{Blake3: blake3, Digest: d}.String()})
	}
	s := status.New(codes.FailedPrecondition, "an input of the action is not in the store: "+ds[0].String())
	if with, err := s.WithDetails(detail); err == nil {
		s = with
	}
	return s.Err()
}

// compose builds the REAPI result in answer.Result, and lets the action's user read the result's blobs.
func (t *translate) compose(ctx context.Context, a Action, answer Answer) (Answer, error) {
	r, trees, blobs, err := ResultOf(a.Action, answer.Manifest, answer.run)
	if err != nil {
		return Answer{}, err
	}
	r.ExecutionMetadata = answer.metadata(time.Now())
	answer.Result, answer.Of = r, a.Prepared
	var streams []cas.Digest
	var compared *Compared
	if answer.run != nil {
		compared = ComparedOf(a.Action, answer.Manifest, answer.Build.GetStreamsCompared(), answer.Row)
		answer.RemarksDigest, answer.Sealed = answer.run.Remarks.Plain.Digest(), map[cas.Digest]Opener{}
		streams, err = t.addStreams(ctx, a, &answer)
	}
	Describe(r.ExecutionMetadata, answer.direct != nil || isEarly(answer.Build), compared)
	if answer.Assurance.Verdict == assurance.NotReproducible {
		MarkNotReproducible(r.ExecutionMetadata)
	}
	if err == nil && len(trees) > 0 {
		err = t.store.PutAll(ctx, trees)
	}
	if err == nil && a.User != nil {
		err = a.User.Blobs.Share(ctx, slices.AppendSeq(append(blobs, streams...), maps.Keys(trees)))
	}
	if err != nil {
		return Answer{}, err
	}
	return answer, nil
}

// filesOf returns the digests of a result's non-empty files.
func filesOf(m *build.Manifest) (out []cas.Digest) {
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile && o.Size > 0 {
			out = append(out, cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	return out
}
