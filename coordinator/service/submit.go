package service

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/images"
	"gavel/coordinator/poolhealth"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// checkSubmission makes the checks that the state machine's Apply cannot make. The farm's rules must be new enough, the
// action's blobs must be in the store and belong to the requester, and the terms must match the action. A refusal
// is returned as an outcome. An error means that the coordinator itself has a problem.
func (s *Server) checkSubmission(ctx context.Context, m *build.Command) (build.Outcome, error) {
	var p build.SubmitFor
	payload := wire.Record(&p)
	if m.Type == build.TypeSubmit {
		payload = &p.Terms // a build.Submit consists only of its terms
	}
	if err := wire.Decode(m.Payload, payload); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err), nil
	}
	outdated, err := s.checkRules(ctx) // first, so that the state below has the rules that were checked
	if err != nil {
		return build.Outcome{}, err
	}
	var judged raftfsm.Submission
	pool := new(build.Pool)
	requester := m.Sender
	s.FSM.Read(func(st *raftfsm.State) {
		if named, ok := st.Pool(p.Terms.Pool); ok {
			pool = named
		}
		if m.Type == build.TypeSubmit {
			judged = st.Submission(m.Sender, m.Request, &p.Terms)
			return
		}
		order, _ := st.StandingOrder(p.Order)
		judged, requester = st.SubmissionFor(m.Sender, m.Request, &p), order.Owner
	})
	if !judged.Taken && outdated.Code != build.Done {
		return outdated, nil
	}
	if judged.Taken || judged.Outcome.Code != build.Done {
		return judged.Outcome, nil // a repeated submission returns the same build
	}
	img, outcome, err := s.resolveImage(ctx, &p.Terms)
	if err != nil || outcome.Code != build.Done && !judged.Answered { // if an existing result is reused, no worker is needed
		return outcome, err
	}
	if !judged.Answered && !judged.Joined { // an account that waits for room begins no build, whose outputs would need more
		if err := s.Blobs.checkRoom(ctx, recipient{requester: requester}, cas.Empty, false); err != nil {
			return build.Outcome{}, err
		}
	}
	a, set, err := s.readOwnedAction(ctx, requester, cas.OfSum(p.Terms.ActionDigest, int64(p.Terms.ActionBytes)))
	if err != nil {
		return submissionError(ctx, err)
	}
	if judged.Answered {
		if out, err := s.leaseResult(ctx, judged.Outcome.Subject); err != nil || out.Code != build.Done {
			return out, err
		}
		if out, err := s.reuse(ctx, requester, judged.Outcome.Subject); err != nil || out.Code != build.Done {
			return out, err
		}
		if err := s.shareResult(ctx, requester, judged.Outcome.Subject); errors.Is(err, cas.ErrNotFound) {
			return build.Refuse(build.CodeRefused, "%s: submit without --cache", assurancepb.ResultEvicted), nil
		} else if err != nil {
			return submissionError(ctx, err)
		}
	}
	if len(a.Dependencies) > 0 {
		if absent := a.Absent(set.Digests()); absent != nil {
			return build.Refuse(build.CodeRefused, "the action lists the dependency %s, which is not among its inputs", absent.URL), nil
		}
	}
	if out := s.Blobs.checkOnce(ctx, &p.Terms, a); out.Code != build.Done {
		return out, nil
	}
	if out := s.Blobs.checkSize(ctx, &p.Terms, a, pool); out.Code != build.Done {
		return out, nil
	}
	return matchTerms(&p.Terms, s.Blobs.withoutImageEnv(ctx, a, img), set.Totals.Bytes+imageBytes(img), pool.Lane), nil
}

// ErrRefuted means that a result was refuted, so no cache may serve it.
var ErrRefuted = errors.New("a verified run of the action has another result")

// reuse returns a refusal if the cached result of build id was refuted. The farm state cannot decide that alone,
// because it does not record the refutation of a single action in a shift (a build of many actions). The refusal begins
// with the same text as the one for an evicted result. Clients of earlier releases recognise that text, and build
// again.
func (s *Server) reuse(ctx context.Context, requester, id build.ID) (build.Outcome, error) {
	if s.Reuse == nil {
		return build.Outcome{}, nil
	}
	b, err := s.Find(ctx, id)
	if err != nil {
		return build.Outcome{}, err
	}
	if err = s.Reuse(ctx, requester, b); errors.Is(err, ErrRefuted) {
		return build.Refuse(build.CodeRefused, "%s, because %v: submit without --cache", assurancepb.ResultEvicted, err), nil
	} else if err != nil {
		s.Log.Warn("a cached result cannot be checked", "error", err)
		return build.Outcome{}, status.Errorf(codes.Unavailable, "%s cannot check the cached result at the moment: try again", s.Name)
	}
	return build.Outcome{}, nil
}

// readOwnedAction reads an action of an account and checks that all its blobs are in the store and belong to the
// account. It bounds how many such checks run at once.
func (s *Server) readOwnedAction(ctx context.Context, account build.ID, digest cas.Digest) (*action.Action, *visibility.Set, error) {
	select {
	case s.checks <- struct{}{}:
		defer func() { <-s.checks }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	a, err := s.Blobs.Action(ctx, account, digest)
	if err != nil {
		return nil, nil, err
	}
	set, err := s.Blobs.reaches.Held(ctx, account, a.Digest)
	return a, set, err
}

// resolveImage finds the image for a build, and protects the image from garbage collection until the build is in the
// farm state. It refuses the build if some worker of the pool would have to fetch the image, and the farm's
// store lacks the image or the image is for another platform. Under build.RuleArchitectures only the workers of the
// pool's architecture count. The returned image is nil if the store lacks the image or the build uses no image.
func (s *Server) resolveImage(ctx context.Context, t *build.Terms) (*images.Image, build.Outcome, error) {
	if !strings.HasPrefix(t.Platform, "sha256:") {
		return nil, build.Outcome{}, nil
	}
	img, err := s.Blobs.images.Use(ctx, t.Platform)
	if errors.Is(err, images.ErrNotFound) {
		img, err = nil, nil
	}
	if err == nil && img != nil {
		var missing []cas.Digest
		if missing, err = s.Blobs.imageBlobs.Missing(ctx, img.Blobs()); len(missing) > 0 {
			img = nil // the image's blobs are damaged or partly collected
		}
	}
	if cas.StoreFailed(err) {
		return nil, build.Outcome{}, err
	}
	if err != nil {
		return nil, build.Outcome{}, status.Errorf(codes.Unavailable, "looking up image %s: %v; try again", t.Platform, err)
	}
	var outcome build.Outcome
	s.FSM.Read(func(st *raftfsm.State) {
		pool, _ := st.Pool(t.Pool)
		empty, architecture := true, ""
		if pool != nil {
			architecture = st.Architecture(pool)
		}
		if img != nil && architecture != "" && img.Platform != architecture && !namedByAWorker(st, pool, t.Platform) {
			outcome = build.Refuse(build.CodePlatform, "image %s is for %s, but pool %s is for %s: name a pool of the image's architecture (gavel pool list), or add the image with --arch %s",
				t.Platform, img.Platform, pool.Name, architecture, path.Base(architecture))
		}
		for _, w := range st.Workers() {
			empty = empty && (pool == nil || !w.In(pool) || st.Presence(w.ID).Expired)
			if outcome.Code == build.Done && pool != nil && w.In(pool) && w.Runs(t.Platform, architecture) && !poolhealth.Removed(st, w) && !slices.Contains(w.Platforms, t.Platform) {
				outcome = checkFetchable(img, t.Platform, w)
			}
		}
		if empty && img == nil { // the build would wait for workers that cannot run it
			outcome = build.Refuse(build.CodePlatform, "image %s is not in the farm's store, and no worker has it: add it with gavel image add NAME SOURCE", t.Platform)
		}
	})
	return img, outcome, nil
}

// namedByAWorker reports whether a worker of the pool has an image in its own container engine.
func namedByAWorker(st *raftfsm.State, pool *build.Pool, root string) bool {
	return slices.ContainsFunc(st.Workers(), func(w *build.Worker) bool { return w.In(pool) && slices.Contains(w.Platforms, root) })
}

// checkFetchable returns a refusal if a worker could not fetch or run an image of the store.
func checkFetchable(img *images.Image, root string, w *build.Worker) build.Outcome {
	switch {
	case img == nil:
		return build.Refuse(build.CodePlatform, "image %s is not in the farm's store, so worker %s cannot fetch it: add it with gavel image add NAME SOURCE. gavel image list shows the farm's images", root, w.Name)
	case !strings.HasPrefix(w.Class, img.Platform+"/"):
		return build.Refuse(build.CodePlatform, "image %s is for %s, but worker %s has the machine class %s: add an image for the pool's machines", root, img.Platform, w.Name, w.Class)
	}
	return build.Outcome{}
}

// imageBytes returns the size of an image in the store. The image counts as input, because a worker
// may have to fetch the image.
func imageBytes(img *images.Image) int64 {
	if img == nil {
		return 0
	}
	return img.Bytes()
}

// submissionError returns a refusal if the requester made a mistake, and an error if the
// coordinator has a problem.
func submissionError(ctx context.Context, err error) (build.Outcome, error) {
	var missing *visibility.MissingError
	switch {
	case ctx.Err() != nil:
		return build.Outcome{}, status.FromContextError(ctx.Err()).Err()
	case cas.StoreFailed(err):
		return build.Outcome{}, err
	case errors.As(err, &missing), errors.Is(err, cas.ErrNotFound):
		return build.Refuse(build.CodeRefused, "the build's inputs are not all uploaded: %v", err), nil
	}
	// The remaining errors are malformed actions or trees, and failing disks. The message names the cause.
	// Nothing was changed.
	return build.Refuse(build.CodeRefused, "the build's inputs cannot be used: %v", err), nil
}

// matchTerms checks that the signed terms match the action, because workers bid on the
// terms but run the action.
func matchTerms(t *build.Terms, a *action.Action, inputBytes int64, lane build.Lane) build.Outcome {
	switch {
	case a.Root != t.Platform:
		return build.Refuse(build.CodeRefused, "the build terms specify platform %q, but the action specifies %q", t.Platform, a.Root)
	case a.TimeoutMillis != t.TimeoutMillis:
		return build.Refuse(build.CodeRefused, "the build terms specify a timeout of %d ms, but the action specifies %d ms", t.TimeoutMillis, a.TimeoutMillis)
	case uint64(inputBytes) != t.InputBytes:
		return build.Refuse(build.CodeRefused, "the build terms declare %d bytes of inputs, but the input tree and image total %d bytes", t.InputBytes, inputBytes)
	}
	if lane == build.LaneHouse {
		return build.Outcome{}
	}
	for _, v := range a.Env {
		if why := looksSecret(v.Name, v.Value); why != "" {
			return build.Refuse(build.CodeRefused, "environment variable %s %s: auctioned builds run on strangers' machines and must carry no secrets; leave the variable out or use a private pool", v.Name, why)
		}
	}
	return build.Outcome{}
}

// Action reads an action and its command with the rights of an account.
func (b *Blobs) Action(ctx context.Context, account build.ID, digest cas.Digest) (*action.Action, error) {
	raw, command, err := b.Encoded(ctx, account, digest)
	if err != nil {
		return nil, err
	}
	return action.Decode(raw, command)
}

// Encoded reads an action and its command, undecoded, with the rights of an account.
func (b *Blobs) Encoded(ctx context.Context, account build.ID, digest cas.Digest) (raw, command []byte, err error) {
	return readEncoded(ctx, visibility.NewView(b.store, b.accounts, account), digest)
}

func readEncoded(ctx context.Context, view cas.Store, digest cas.Digest) (raw, command []byte, err error) {
	if raw, err = readBlob(ctx, view, digest, cas.MaxActionBytes); err != nil {
		return nil, nil, err
	}
	d, err := action.CommandDigest(raw)
	if err != nil {
		return nil, nil, err
	}
	command, err = readBlob(ctx, view, d, cas.MaxWideCommandBytes)
	return raw, command, err
}

// readBlob reads a whole blob of at most limit bytes.
func readBlob(ctx context.Context, from cas.Store, d cas.Digest, limit int64) ([]byte, error) {
	if d.Size > limit {
		return nil, status.Errorf(codes.InvalidArgument, "blob %s: %v: the limit is %d bytes", d, cas.ErrTooLarge, limit)
	}
	return cas.ReadAll(ctx, from, d)
}
