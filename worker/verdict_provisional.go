package worker

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/raftfsm/wire"
)

// earlyTimeout limits the time to deliver a result before its verdict. After this timeout, the
// requester gets the result by the usual delivery.
const earlyTimeout = time.Minute

// earlyFileBytes is how many bytes of outputs are sent inline with the call,
// without a separate upload.
const earlyFileBytes = 1 << 20

// earlyTaker is a Farm that takes results before the verdict.
type earlyTaker interface {
	DeliverEarly(ctx context.Context, in *gavelv1.DeliverEarlyRequest) (delivered bool, err error)
	// UploadEarly delivers a result whose outputs did not all fit into DeliverEarly.
	UploadEarly(ctx context.Context, in *gavelv1.DeliverEarlyRequest, upload func(cas.Uploader) error) error
}

// DeliverEarly implements earlyTaker.
func (f farmClient) DeliverEarly(ctx context.Context, in *gavelv1.DeliverEarlyRequest) (bool, error) {
	r, err := f.Farm().DeliverEarly(ctx, in)
	return r.GetDelivered(), err
}

// UploadEarly implements earlyTaker. A coordinator accepts outputs only after a DeliverEarly call has told it
// about the result, so all outputs go to one coordinator. UploadEarly first tries the next coordinator in
// rotation. If that fails, it uses the worker's usual coordinator.
func (f farmClient) UploadEarly(ctx context.Context, in *gavelv1.DeliverEarlyRequest, upload func(cas.Uploader) error) error {
	if conn, ok := f.InTurn(ctx); ok {
		if _, err := gavelv1.NewFarmClient(conn).DeliverEarly(ctx, in); err == nil && uploadEarly(ctx, conn, 1, in, upload) == nil {
			return nil
		}
	}
	return uploadEarly(ctx, f.CASConn(), client.DefaultAttempts, in, upload)
}

func uploadEarly(ctx context.Context, conn grpc.ClientConnInterface, attempts int, in *gavelv1.DeliverEarlyRequest, upload func(cas.Uploader) error) error {
	store, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{Attempts: attempts})
	if err != nil {
		return err
	}
	if err := upload(store); err != nil {
		return err
	}
	r, err := gavelv1.NewFarmClient(conn).DeliverEarly(ctx, in)
	if err == nil && !r.Delivered {
		err = errors.New("the farm did not find the outputs in its store")
	}
	return err
}

// deliverEarly gives the requester the result that this worker has just committed to. A failure is
// only logged, because the requester can still wait for the verdict.
func (w *executor) deliverEarly(ctx context.Context, l assignment, r *attemptRecord) {
	to, ok := w.cluster.(earlyTaker)
	if !ok {
		return
	}
	// After the commitment the farm withdraws the assignment, which cancels ctx.
	// Ignore that cancellation, and stop only when the process ends.
	early, cancel := context.WithTimeout(context.WithoutCancel(ctx), earlyTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		if !errors.Is(context.Cause(ctx), errNotAsked) {
			cancel()
		}
	})()
	over := make(chan struct{})
	w.kept.early.Store(l.id, over)
	defer close(over)
	defer w.kept.early.Delete(l.id)
	if err := w.sendEarly(early, to, l, r); err != nil {
		w.log.Info("the requester waits for the verdict", "build", full(l.build), "lease", short(l.id), "why", err)
	}
}

func (w *executor) sendEarly(ctx context.Context, to earlyTaker, l assignment, r *attemptRecord) error {
	p, err := w.kept.readResult(l.id)
	if err != nil {
		return err
	}
	in := &gavelv1.DeliverEarlyRequest{Build: l.build[:], Lease: l.id[:], Opening: wire.Encode(&r.Opening), Manifest: p.manifest.Bytes(), Annex: p.encodedAnnex()}
	if in.Files, _, err = p.smallBlobs(); err != nil {
		return err
	}
	delivered, err := to.DeliverEarly(ctx, in)
	if err != nil || delivered {
		return err
	}
	in.Files = nil
	return to.UploadEarly(ctx, in, func(store cas.Uploader) error { return p.upload(ctx, store) })
}
