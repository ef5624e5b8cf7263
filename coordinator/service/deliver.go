package service

import (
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
	"gavel/cas/scope"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var errOtherWorker = status.Error(codes.PermissionDenied, "the assignment belongs to another worker")

// Manifest reads and decodes a manifest with the rights of an account.
func (b *Blobs) Manifest(ctx context.Context, account build.ID, d cas.Digest) (*build.Manifest, error) {
	raw, err := readBlob(ctx, scope.NewView(b.store, b.accounts, account), d, build.MaxManifestBytes)
	if err != nil {
		return nil, fmt.Errorf("reading manifest: %w", err)
	}
	var m build.Manifest
	if err := wire.Decode(raw, &m); err != nil {
		return nil, fmt.Errorf("reading manifest %s: %w", d, err)
	}
	return &m, nil
}

// Stored checks that the outputs of an opened attempt are in the store and were all
// uploaded by the attempt's worker. It then keeps the blobs of its statement and lets the
// requester read the outputs. The worker must have uploaded the blobs itself, because
// otherwise it could name the digest of somebody else's blob as an output and so reveal
// that blob. A crash in between may leave some of the outputs readable, which the requester
// may read after the verdict anyway.
func (b *Blobs) Stored(ctx context.Context, of *build.Build, attempt int) error {
	a := &of.Attempts[attempt]
	if of.Verdict == 0 || a.State != build.AttemptOpened {
		return fmt.Errorf("assignment %x has nothing to deliver", a.Lease(of.ID))
	}
	m, blobs, err := b.uploaded(ctx, a.Worker, &a.Opening.Summary)
	if err != nil {
		return err
	}
	if err := b.checkRows(ctx, of, a, m); err != nil {
		return err
	}
	if err := b.keep(ctx, of, m); err != nil {
		return err
	}
	if err := b.accounts.Grant(ctx, of.Inputs(), blobs); err != nil {
		return fmt.Errorf("granting outputs to the requester: %w", err)
	}
	return nil
}

// checkRows returns an error if an opening has row digests that are not those of its manifest. Readers rely on
// the digests of a stored result.
func (b *Blobs) checkRows(ctx context.Context, of *build.Build, a *build.Attempt, m *build.Manifest) error {
	if len(a.Opening.Rows) == 0 {
		return nil
	}
	shift, _, err := b.actionOf(ctx, of)
	if err != nil {
		return err
	}
	rows, err := shift.ReadRows(func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, b.store, d) })
	if err != nil {
		return fmt.Errorf("reading the rows that the opening has digests of: %w", err)
	}
	results, err := action.Split(m, len(rows), func(d cas.Digest) ([]byte, error) { return b.Ends(ctx, a.Worker, d) })
	if err != nil {
		return fmt.Errorf("reading the rows that the opening has digests of: %w", err)
	}
	if !slices.Equal(a.Opening.Rows, action.RowDigests(rows, results)) {
		return errors.New("the row digests in the opening are not those of the manifest")
	}
	return nil
}

// missingError says that outputs of a result are not uploaded.
type missingError struct {
	first   cas.Digest
	n, from int
}

func (e *missingError) Error() string {
	return fmt.Sprintf("%d of %d blobs are not uploaded, the first is %s", e.n, e.from, e.first)
}

// uploaded returns the manifest of a result and the blobs of the manifest and its outputs, if the
// worker has uploaded all of them.
func (b *Blobs) uploaded(ctx context.Context, worker build.ID, of *build.Summary) (*build.Manifest, []cas.Digest, error) {
	digest := manifestDigest(of)
	m, err := b.Manifest(ctx, worker, digest)
	if err != nil {
		return nil, nil, err
	}
	if m.Summarise() != *of {
		return nil, nil, fmt.Errorf("manifest %s is not the one that was committed to", digest)
	}
	blobs := []cas.Digest{digest}
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile {
			blobs = append(blobs, cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	blobs = cas.Unique(blobs)
	missing, err := scope.NewView(b.store, b.accounts, worker).Missing(ctx, blobs)
	if err != nil {
		return nil, nil, fmt.Errorf("looking for outputs: %w", err)
	}
	if len(missing) > 0 {
		return nil, nil, &missingError{missing[0], len(missing), len(blobs)}
	}
	return m, blobs, nil
}

// Deliver checks that the outputs of an assignment are uploaded. It returns when enough
// coordinators have signed this. It may be repeated.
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
	b, attempt, err := s.opened(ctx, id, lease, caller)
	if err != nil {
		return nil, err
	}
	if b.Attempts[attempt].Stored {
		return &gavelv1.DeliverResponse{Stored: true}, nil
	}
	// Check here first, so that the worker gets a clear error if it has not uploaded
	// everything.
	if err := s.Blobs.Stored(ctx, b, attempt); cas.StoreFailed(err) {
		return nil, err
	} else if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the outputs are not complete: %v", err)
	}
	if err := s.Duties.CollectStored(ctx, id, lease); err != nil {
		return nil, status.Errorf(codes.Aborted, "gathering the coordinators' signatures: %v: repeat it", err)
	}
	return &gavelv1.DeliverResponse{Stored: true}, nil
}

// opened returns a decided build and the index of the caller's attempt. It waits a little,
// because this coordinator may be behind the one that asked the worker for the outputs.
func (s *Server) opened(ctx context.Context, id, lease, worker build.ID) (*build.Build, int, error) {
	patience := time.NewTimer(appearTimeout)
	defer patience.Stop()
	for {
		changed := s.FSM.Changed()
		b, err := s.FindHere(ctx, id)
		if err != nil {
			return nil, 0, err
		}
		if b != nil {
			at := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Lease(id) == lease })
			if at >= 0 && b.Attempts[at].Worker != worker {
				return nil, 0, errOtherWorker
			}
			if at >= 0 && b.Attempts[at].State == build.AttemptOpened && b.Verdict != 0 {
				return b, at, nil
			}
		}
		select {
		case <-changed:
		case <-patience.C:
			return nil, 0, status.Error(codes.FailedPrecondition, "no outputs of this assignment are to be delivered now")
		case <-ctx.Done():
			return nil, 0, status.FromContextError(ctx.Err()).Err()
		}
	}
}
