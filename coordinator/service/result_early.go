package service

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// earlyResults holds the results that requesters can read before the verdict. The builder's commitment is already
// in the farm state, so the builder cannot give the requester one result and the validators another. The results
// are held only in memory. If this process restarts, a waiting client gets its result only with the verdict.
type earlyResults struct {
	mu     sync.Mutex
	builds map[build.ID]early
	stayed int // number of results that remained after the last cleanup
}

// early is one result that its requester may read before the verdict.
type early struct {
	worker   build.ID
	listings []listing // the manifest, and the annex if there is one
	ready    bool      // all outputs are in the store
}

// maxEarly is how many results are added before the next cleanup drops the results of decided builds.
const maxEarly = 1024

func (e *earlyResults) lookup(id build.ID) (early, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, ok := e.builds[id]
	return r, ok
}

// put stores a result. If a cleanup is due, put returns the build ids of all stored results.
func (e *earlyResults) put(id build.ID, r early) (many []build.ID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.builds == nil {
		e.builds = map[build.ID]early{}
	}
	if had := e.builds[id]; !had.ready || had.worker != r.worker {
		e.builds[id] = r
	}
	if len(e.builds) > e.stayed+maxEarly {
		many = slices.Collect(maps.Keys(e.builds))
	}
	return many
}

func (e *earlyResults) forget(ids []build.ID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range ids {
		delete(e.builds, id)
	}
	e.stayed = len(e.builds)
}

// committedBy returns the manifest and annex of each result that a worker has committed to but has not completely
// uploaded. The map's keys are build ids.
func (e *earlyResults) committedBy(worker build.ID) map[build.ID][]listing {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := map[build.ID][]listing{}
	for id, r := range e.builds {
		if r.worker == worker && !r.ready {
			out[id] = r.listings
		}
	}
	return out
}

// earlyUploads says what a worker may upload before the verdict. It returns the manifest and the list of side outputs
// of each result that the worker is delivering early. The worker may upload the blobs that those name.
func (b *Blobs) earlyUploads(worker build.ID) (out []pendingListing) {
	for id, listings := range b.early.committedBy(worker) {
		b.fsm.Read(func(st *raftfsm.State) {
			if of, ok := st.Build(id); ok && of.Verdict == 0 {
				out = append(out, uploadsOf(listings, recipient{requester: of.Requester})...)
			}
		})
	}
	return out
}

// storeEarly stores an early result, and occasionally drops the results of decided builds. The method must not hold
// b.early.mu while it reads the farm state. Other code takes the two locks in the opposite order, so that could
// deadlock.
func (b *Blobs) storeEarly(id build.ID, r early) {
	if many := b.early.put(id, r); len(many) > 0 {
		b.early.forget(slices.DeleteFunc(many, func(id build.ID) bool { return !b.decided(id) }))
	}
}

// decided reports whether a build has a verdict, or is not known.
func (b *Blobs) decided(id build.ID) (decided bool) {
	b.fsm.Read(func(st *raftfsm.State) {
		of, ok := st.Build(id)
		decided = !ok || of.Verdict != 0
	})
	return decided
}

// askEarly sets the flags in `a` that ask a worker of a private pool to deliver its results before the verdict,
// and to give direct answers. Each flag is set only if this farm has enabled that feature.
func (s *Server) askEarly(st *raftfsm.State, worker build.ID, a *gavelv1.Assignments) *gavelv1.Assignments {
	if !s.Early {
		return a
	}
	a.Direct = s.Direct && InPrivatePool(st, worker)
	for _, l := range a.Leases {
		if b, ok := st.Build(build.ID(l.Build)); ok && l.Builder && !l.Again {
			pool, ok := st.Pool(b.Terms.Pool)
			l.Early = ok && pool.Lane == build.LaneHouse
		}
	}
	return a
}

// earlyResult returns a build's manifest and annex, and reports whether the caller may read them before the verdict.
func (s *Server) earlyResult(caller build.ID, b *build.Build) (listings []listing, ok bool) {
	r, _ := s.Blobs.early.lookup(b.ID)
	a := b.Builder()
	return r.listings, r.ready && b.Verdict == 0 && caller == b.Requester && a != nil && a.Worker == r.worker
}

// view returns the part of a build that a caller may see.
func (s *Server) view(caller build.ID, b *build.Build, st *raftfsm.State) *gavelv1.Build {
	return s.viewWith(nil, caller, b, st)
}

func (s *Server) viewWith(gone departed, caller build.ID, b *build.Build, st *raftfsm.State) *gavelv1.Build {
	v := view(b, withDeparted{st, b, gone}, accessLevelOf(st, caller, b))
	if l, ok := s.earlyResult(caller, b); ok {
		v.EarlyManifest, v.EarlyManifestBytes = idBytes(l[0].Sum()), uint64(l[0].Size)
		if len(l) > 1 {
			v.Annex, v.AnnexBytes = idBytes(l[1].Sum()), uint64(l[1].Size)
		}
	}
	return v
}

// DeliverEarly stores the result that a builder has committed to, and lets the requester read it. Outputs that are
// not in the call must be uploaded separately. The first call permits that upload, and the worker calls
// DeliverEarly again when the upload is done.
func (s *Server) DeliverEarly(ctx context.Context, in *gavelv1.DeliverEarlyRequest) (*gavelv1.DeliverEarlyResponse, error) {
	caller, b, leave, err := s.admitForBuild(ctx, s.pending, in.Build)
	if err != nil {
		return nil, err
	}
	defer leave()
	// Refuse other workers before decoding their opening. This node may be
	// behind, so the check is repeated below.
	if assignment, err := id32("lease", in.Lease); err == nil {
		if a := attemptFor(b, assignment, caller); a != nil && a.Worker != caller {
			return nil, errOtherWorker
		}
	}
	b, a, o, err := s.checkEarlyOpening(ctx, caller, in.Build, in.Lease, in.Opening)
	if err != nil {
		return nil, err
	}
	if a.Worker != caller {
		return nil, errOtherWorker
	}
	if err := s.Blobs.takeInline(ctx, caller, recipient{requester: b.Requester}, o, in); err != nil {
		return nil, err
	}
	u, err := s.Blobs.uploaded(ctx, caller, o)
	if missing := new(missingError); errors.As(err, &missing) {
		s.Blobs.storeEarly(b.ID, early{worker: caller, listings: listingsOf(o)})
		return &gavelv1.DeliverEarlyResponse{}, nil
	}
	if err == nil {
		err = s.Blobs.checkOpening(ctx, b, caller, o, u)
	}
	if err == nil {
		err = s.Blobs.accounts.Grant(ctx, b.Inputs(), u.blobs)
	}
	if cas.StoreFailed(err) {
		return nil, err
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	s.publishEarly(b.ID, early{caller, listingsOf(o), true})
	for _, p := range s.peers() {
		go func() { // the requester may be connected to any coordinator
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), statusTimeout)
			defer cancel()
			if _, err := p.Node.Early(ctx, &gavelv1.EarlyRequest{Build: in.Build, Lease: in.Lease, Opening: in.Opening}); err != nil {
				s.Log.Debug("a coordinator does not know of a result before its verdict", "peer", p.Name, "build", shortid.Of(b.ID), "why", err)
			}
		}()
	}
	return &gavelv1.DeliverEarlyResponse{Delivered: true}, nil
}

// publishEarly stores an early result and wakes the watchers of its build.
func (s *Server) publishEarly(id build.ID, r early) {
	s.Blobs.storeEarly(id, r)
	s.FSM.Wake(id)
}

// checkEarlyOpening checks a result that a builder reveals before the build's verdict. The argument `opening` is the
// revealed data, and must match the hash to which the builder has committed. The build must be in a private pool and
// have no verdict yet. checkEarlyOpening waits briefly for the commitment, because this coordinator's state may lag. It
// returns the build, the builder's attempt and the decoded opening.
func (s *Server) checkEarlyOpening(ctx context.Context, caller build.ID, rawBuild, rawAssignment, opening []byte) (*build.Build, *build.Attempt, *build.Opening, error) {
	fail := func(err error) (*build.Build, *build.Attempt, *build.Opening, error) { return nil, nil, nil, err }
	if !s.Early {
		return fail(status.Error(codes.FailedPrecondition, "this farm does not return results before the verdict"))
	}
	id, err := id32("build", rawBuild)
	if err != nil {
		return fail(err)
	}
	assignment, err := id32("lease", rawAssignment)
	if err != nil {
		return fail(err)
	}
	o := &build.Opening{}
	if err := wire.Decode(opening, o); err != nil {
		return fail(status.Errorf(codes.InvalidArgument, "decoding the commitment's opening: %v", err))
	}
	ctx, cancel := context.WithTimeout(ctx, appearTimeout)
	defer cancel()
	concerned := s.FSM.Follow(id)
	defer concerned.Close()
	for {
		changed := concerned.Changed()
		var b *build.Build
		house := false
		s.FSM.Read(func(st *raftfsm.State) {
			if found, ok := st.Build(id); ok {
				b = found.Clone()
				pool, ok := st.Pool(b.Terms.Pool)
				house = ok && pool.Lane == build.LaneHouse
			}
		})
		if b != nil {
			a := attemptFor(b, assignment, caller)
			switch {
			case !house:
				return fail(status.Error(codes.FailedPrecondition, "only private pools return results before the verdict"))
			case b.Verdict != 0:
				return fail(status.Error(codes.FailedPrecondition, "the build already has a verdict"))
			case a != nil && (a.Round != build.RoundFirst || a.Seat != 0):
				return fail(status.Error(codes.PermissionDenied, "only the builder may deliver outputs before the verdict"))
			case a != nil && a.Commitment != build.ID{}:
				if a.Commitment != o.Commitment(s.cluster, a.Worker, id) {
					return fail(status.Error(codes.InvalidArgument, "the result does not match the worker's commitment"))
				}
				return b, a, o, nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fail(status.Error(codes.FailedPrecondition, "this coordinator has not received the worker's commitment for the assignment"))
		}
	}
}

// inlineResult is a request that carries a result.
type inlineResult interface {
	GetManifest() []byte
	GetAnnex() []byte
	GetFiles() [][]byte
}

// takeInline stores a result that a worker has sent within its request: the manifest, the list of side outputs (the
// annex) and the files. It fails unless they match o, the data that the worker has revealed for its commitment. The
// caller must check that the worker may store this result now. The error is a gRPC status or a failure of the store.
func (b *Blobs) takeInline(ctx context.Context, worker build.ID, to recipient, o *build.Opening, in inlineResult) (err error) {
	defer func() {
		if err != nil && !cas.StoreFailed(err) && status.Code(err) != codes.ResourceExhausted {
			err = status.Error(codes.InvalidArgument, err.Error())
		}
	}()
	var m build.Manifest
	if err := wire.Decode(in.GetManifest(), &m); err != nil {
		return err
	}
	if m.Summarise() != o.Summary {
		return errors.New("the manifest does not match the worker's commitment")
	}
	var x *sideoutputs.Annex
	if o.Annex.Present() {
		if cas.Of(in.GetAnnex()) != sideoutputs.Digest(&o.Annex) {
			return errors.New("the side outputs do not match the worker's commitment")
		}
		if x, err = sideoutputs.Decode(in.GetAnnex()); err != nil {
			return err
		}
		if err := checkSizes(x.Blobs(), o.Annex.BlobBytes); err != nil {
			return err
		}
	}
	blobs, _, err := contentsOf(&m, x, in.GetFiles())
	if err != nil {
		return err
	}
	return b.putOutputs(ctx, worker, to, blobs)
}

// contentsOf returns the blobs for a manifest, an optional annex, and the files sent with them. Every file must be
// listed in the manifest or the annex. `whole` reports whether all listed files were sent.
func contentsOf(m *build.Manifest, x *sideoutputs.Annex, files [][]byte) (blobs []cas.Content, whole bool, err error) {
	named, listings := filesOf(m), [][]byte{m.Bytes()}
	if x != nil {
		named, listings = append(named, x.Blobs()...), append(listings, wire.Encode(x))
	}
	came := map[cas.Digest]bool{}
	for _, d := range named {
		came[d] = d == cas.Empty
	}
	for i, raw := range append(listings, files...) {
		d := cas.Of(raw)
		if _, ok := came[d]; !ok && i >= len(listings) {
			return nil, false, errors.New("the request contains a file that is not in the manifest")
		}
		came[d], blobs = true, append(blobs, cas.Content{Digest: d, Data: raw})
	}
	return blobs, !slices.ContainsFunc(named, func(d cas.Digest) bool { return !came[d] }), nil
}

// Early accepts a result that was delivered to another coordinator. This node checks the opening
// against the commitment itself.
func (n *node) Early(ctx context.Context, in *gavelv1.EarlyRequest) (*gavelv1.EarlyResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	b, a, o, err := n.checkEarlyOpening(ctx, build.ID{}, in.Build, in.Lease, in.Opening)
	if err != nil {
		return nil, err
	}
	n.publishEarly(b.ID, early{a.Worker, listingsOf(o), true})
	return &gavelv1.EarlyResponse{}, nil
}
