package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var errOtherWorker = status.Error(codes.PermissionDenied, "the assignment belongs to another worker")

// Manifest reads and decodes the manifest with digest d. It fails if the account may not read that blob.
func (b *Blobs) Manifest(ctx context.Context, account build.ID, d cas.Digest) (*build.Manifest, error) {
	return readManifest(ctx, b.View(account), d)
}

func readManifest(ctx context.Context, from cas.Store, d cas.Digest) (*build.Manifest, error) {
	raw, err := readBlob(ctx, from, d, build.MaxManifestBytes)
	if err != nil {
		return nil, fmt.Errorf("reading manifest: %w", err)
	}
	var m build.Manifest
	if err := wire.Decode(raw, &m); err != nil {
		return nil, fmt.Errorf("reading manifest %s: %w", d, err)
	}
	return &m, nil
}

// Stored checks that the worker of a revealed attempt has itself uploaded all of the attempt's outputs. Without this check, a worker
// could expose another account's blob by listing its digest as an output. Stored then lets the requester read the outputs, and copies
// the blobs that the build's attestation needs to the long-term store (Kept). A crash during the call may leave only some outputs
// readable. That is harmless, because the requester may read them after the verdict anyway.
//
// Stored is a coordinator's check before it signs. The coordinator that took the delivery has usually written
// everything, so Stored writes only what is missing. It asks no peer about a copy that it has just synced,
// because a majority must sign.
func (b *Blobs) Stored(ctx context.Context, of *build.Build, attempt int) error {
	return b.stored(cas.OwnCopy(ctx), of, attempt, b.grantMissing, putMissing)
}

// grantMissing grants an account the blobs that it may not read yet.
func (b *Blobs) grantMissing(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	closed, err := b.accounts.Unreadable(ctx, account, ds)
	if err != nil || len(closed) == 0 {
		return err
	}
	return b.accounts.Grant(ctx, account, closed)
}

// stored is like Stored. It calls grant to let the requester read the outputs, and put to fill the long-term store.
func (b *Blobs) stored(ctx context.Context, of *build.Build, attempt int,
	grant func(context.Context, [32]byte, []cas.Digest) error, put func(context.Context, cas.Store, [][]byte) error) error {
	a := &of.Attempts[attempt]
	if of.Verdict == 0 || a.State != build.AttemptOpened {
		return fmt.Errorf("assignment %x has nothing to deliver", a.Lease(of.ID))
	}
	u, err := b.uploaded(ctx, a.Worker, &a.Opening)
	if err != nil {
		return err
	}
	if err := b.checkOpening(ctx, of, a.Worker, &a.Opening, u); err != nil {
		return err
	}
	if annexSizeUnconfirmed(of, a) {
		if err := b.chargeReports(ctx, of, &a.Opening.Annex, u); err != nil {
			return fmt.Errorf("charging for the side outputs: %w", err)
		}
	}
	kept := make(chan error, 1)
	go func() { kept <- b.copyToPermanentStore(ctx, of, u.manifest, put) }()
	if err = grant(ctx, of.Inputs(), u.blobs); err != nil {
		err = fmt.Errorf("granting outputs to the requester: %w", err)
	}
	return cmp.Or(<-kept, err)
}

// checkedRows splits a shift (one build of many short actions) into its actions, called rows, and returns them with
// their results. It fails if they do not match the digests that the worker has revealed in o. If the whole shift
// failed, each action gets a result that says that it was stopped at a resource limit.
func (b *Blobs) checkedRows(ctx context.Context, shift *action.Action, worker build.ID, o *build.Opening, m *build.Manifest) ([]*action.Action, []*build.Manifest, error) {
	rows, err := shift.ReadRows(func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, b.store, d) })
	if err != nil {
		return nil, nil, fmt.Errorf("reading the shift's rows to check their digests: %w", err)
	}
	if len(o.Rows) == 0 && (m.Status != build.StatusExited || m.ExitCode != 0) {
		return rows, sideoutputs.Failed(len(rows)), nil
	}
	results, err := action.Split(m, len(rows), func(d cas.Digest) ([]byte, error) { return b.Ends(ctx, worker, d) })
	if err != nil {
		return nil, nil, fmt.Errorf("reading the shift's rows to check their digests: %w", err)
	}
	if !slices.Equal(o.Rows, action.RowDigests(rows, results)) {
		return nil, nil, errors.New("the row digests that the worker revealed do not match the manifest")
	}
	return rows, results, nil
}

type missingError struct {
	first   cas.Digest
	n, from int
}

func (e *missingError) Error() string {
	return fmt.Sprintf("%d of %d blobs are not uploaded; the first is %s", e.n, e.from, e.first)
}

type uploadedResult struct {
	manifest *build.Manifest
	annex    *sideoutputs.Annex // the list of side outputs; nil if there are none
	blobs    []cas.Digest       // the digests of the manifest, of the annex, and of all blobs that these two list
}

// uploaded reads the result that a worker revealed in o. It fails unless that worker has uploaded all of the result's blobs.
func (b *Blobs) uploaded(ctx context.Context, worker build.ID, o *build.Opening) (u *uploadedResult, err error) {
	digest := manifestDigest(&o.Summary)
	u = new(uploadedResult)
	if u.manifest, err = b.Manifest(ctx, worker, digest); err != nil {
		return nil, err
	}
	if u.manifest.Summarise() != o.Summary {
		return nil, fmt.Errorf("manifest %s does not match the worker's commitment", digest)
	}
	u.blobs = append(filesOf(u.manifest), digest)
	if o.Annex.Present() {
		d := sideoutputs.Digest(&o.Annex)
		if u.annex, err = readAnnex(ctx, b.View(worker), d); err != nil {
			return nil, err
		}
		u.blobs = append(append(u.blobs, d), u.annex.Blobs()...)
	}
	u.blobs = cas.Unique(u.blobs)
	missing, err := visibility.NewView(b.store, b.accounts, worker).Missing(ctx, u.blobs)
	if err != nil {
		return nil, fmt.Errorf("looking for outputs: %w", err)
	}
	if len(missing) > 0 {
		return nil, &missingError{missing[0], len(missing), len(u.blobs)}
	}
	return u, nil
}

// Deliver accepts the outputs of an assignment, which are in the request or were uploaded before. It returns when enough coordinators
// have signed that the outputs are stored. If the request carries the manifest and some outputs are missing, the answer has Stored
// false. The worker then uploads those outputs and calls again. The call is safe to repeat.
func (s *Server) Deliver(ctx context.Context, in *gavelv1.DeliverRequest) (*gavelv1.DeliverResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	id, err := id32("build", in.Build)
	if err != nil {
		return nil, err
	}
	lease, err := id32("lease", in.Lease)
	if err != nil {
		return nil, err
	}
	leave, err := s.enter(s.pending, caller)
	if err != nil {
		return nil, err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, deliverTimeout)
	defer cancel()
	b, attempt, err := s.awaitOpenedAttempt(ctx, id, lease, caller)
	if err != nil {
		return nil, err
	}
	if b.Attempts[attempt].Stored {
		return &gavelv1.DeliverResponse{Stored: true}, nil
	}
	inline := len(in.Manifest) > 0
	o := &b.Attempts[attempt].Opening
	// An early delivery has already stored and granted these outputs.
	early, _ := s.Blobs.early.lookup(id)
	again := early.ready && early.worker == caller && slices.Equal(early.listings, listingsOf(o))
	if inline {
		// Every validator has revealed a result, so that alone gives no right to upload. The farm must have asked this worker for the outputs.
		asked := s.Blobs.rightsOf(caller).uploads
		if slices.ContainsFunc(listingsOf(o), func(l listing) bool {
			return !slices.ContainsFunc(asked, func(u pendingListing) bool { return u.listing == l })
		}) {
			return nil, status.Error(codes.PermissionDenied, "the farm has not asked this worker for the outputs")
		}
		if !again {
			if err := s.Blobs.takeInline(ctx, caller, recipientOf(b, &b.Attempts[attempt]), o, in); err != nil {
				return nil, err
			}
		}
	}
	// Check the outputs before collecting signatures, so that the worker gets a clear error if its upload is incomplete. Grant the
	// requester access to all outputs, even those that it can already read, because granting again renews an old grant.
	grant := s.Blobs.accounts.Grant
	if again {
		grant = s.Blobs.grantMissing
	}
	if err = s.Blobs.stored(ctx, b, attempt, grant, putAll); err == nil {
		_, err = s.Blobs.Check(ctx, b, attempt)
	}
	if missing := new(missingError); inline && errors.As(err, &missing) {
		return &gavelv1.DeliverResponse{}, nil
	} else if cas.StoreFailed(err) {
		return nil, err
	} else if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the outputs are not complete: %v", err)
	}
	if err := s.Duties.CollectStored(ctx, id, lease); err != nil {
		return nil, status.Errorf(codes.Aborted, "the coordinators' signatures could not be collected (%v): try again", err)
	}
	return &gavelv1.DeliverResponse{Stored: true}, nil
}

// awaitOpenedAttempt returns a build and the index of the worker's attempt, once the build has a verdict and the
// worker has revealed its result. It waits briefly for that, because this coordinator may lag behind the
// coordinator that asked the worker for the outputs.
func (s *Server) awaitOpenedAttempt(ctx context.Context, id, lease, worker build.ID) (*build.Build, int, error) {
	timeout := time.NewTimer(appearTimeout)
	defer timeout.Stop()
	for {
		changed := s.FSM.Changed()
		b, err := s.FindHere(ctx, id)
		if err != nil {
			return nil, 0, err
		}
		if b != nil {
			at := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Lease(id) == lease })
			if a := attemptFor(b, lease, worker); a != nil && a.Worker != worker {
				return nil, 0, errOtherWorker
			}
			if at >= 0 && b.Attempts[at].State == build.AttemptOpened && b.Verdict != 0 {
				return b, at, nil
			}
		}
		select {
		case <-changed:
		case <-timeout.C:
			return nil, 0, status.Error(codes.FailedPrecondition, "this assignment is not expected to deliver outputs now")
		case <-ctx.Done():
			return nil, 0, status.FromContextError(ctx.Err()).Err()
		}
	}
}
