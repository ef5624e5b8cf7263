package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
)

// upload is the farm's request, after the verdict, to upload the outputs of a result.
type upload struct {
	assignment, build, result build.ID
	evidence                  bool // the farm wants the outputs only to explain why results differ
}

func uploadOf(m *gavelv1.Upload) (upload, error) {
	u := upload{evidence: m.Evidence}
	return u, errors.Join(idOf(m.Lease, &u.assignment), idOf(m.Build, &u.build), idOf(m.Result, &u.result))
}

type uploader interface {
	// Upload returns nil when u needs no more work.
	Upload(ctx context.Context, u upload) error
}

// deliverer uploads the outputs that the worker has stored locally. Nothing else in this package writes to the farm's store.
type deliverer struct {
	cluster Farm
	disk    *diskprobe.Probe
	stateDB records
	blobs   blobs
	kept    *keptResults
	slots   *slots
	log     *slog.Logger
}

// Upload implements uploader.
func (d *deliverer) Upload(ctx context.Context, u upload) error {
	if cached, ok := d.blobs.(*content); ok && u.evidence {
		cached.cache.Distrust() // the results differ, and a damaged cached input could be the cause
	}
	if !u.evidence {
		var r attemptRecord
		if found, err := d.stateDB.Get(bucketAttempts, u.assignment, &r); err != nil {
			return err
		} else if found {
			// The farm expects heartbeats during the delivery too, as it does during the build.
			defer heartbeat{diskBound{d.cluster, d.disk}, d.log}.start(ctx, u.build, u.assignment, r.LeaseMillis, true)()
		}
	}
	if over, runs := d.kept.early.Load(u.assignment); runs { // wait for an upload that began before the verdict, so that no large output is sent twice
		select {
		case <-over.(chan struct{}):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	release, err := d.slots.take(ctx)
	if err != nil {
		return err
	}
	defer release()
	p, err := d.kept.readResult(u.assignment)
	if err != nil {
		d.log.Error("the farm asks for outputs that this worker no longer has", "build", full(u.build), "lease", short(u.assignment), "why", err)
		return nil
	}
	summary := p.manifest.Summarise()
	if summary.Digest() != u.result {
		d.log.Error("the farm asks for a result that differs from this worker's result", "build", full(u.build), "lease", short(u.assignment))
		return nil
	}
	if err := d.deliver(ctx, u, p); err != nil {
		return err
	}
	d.log.Info("outputs uploaded", "build", full(u.build), "lease", short(u.assignment), "evidence", u.evidence, "bytes", summary.OutputBytes)
	return nil
}

// deliver first sends the result with its small blobs in one call (sendInline), and then uploads any outputs that did not fit. If that call fails,
// deliver uploads everything separately.
func (d *deliverer) deliver(ctx context.Context, u upload, p localResult) error {
	stored, err := d.sendInline(ctx, u, p)
	switch {
	case stored:
		return nil
	case err == nil:
		err = p.upload(ctx, d.blobs)
	default:
		d.log.Debug("delivering the result in one call failed, so the outputs are uploaded separately", "build", full(u.build), "lease", short(u.assignment), "why", err)
		err = d.send(ctx, p)
	}
	if err != nil {
		return err
	}
	err = d.cluster.Deliver(ctx, u.build, u.assignment)
	for cas.StoreFailed(err) && retry.Pause(ctx, retryFirst) { // retry here and not in the caller, so that the heartbeats continue
		err = d.cluster.Deliver(ctx, u.build, u.assignment)
	}
	return err
}

// inlineTaker is an optional interface of a Farm, for sending a result's blobs inside the Deliver call.
type inlineTaker interface {
	// DeliverInline returns false and no error if the farm has stored the manifest and the list of side outputs, but still
	// lacks some output files.
	DeliverInline(ctx context.Context, in *gavelv1.DeliverRequest) (stored bool, err error)
}

// DeliverInline implements inlineTaker.
func (f farmClient) DeliverInline(ctx context.Context, in *gavelv1.DeliverRequest) (bool, error) {
	r, err := f.Farm().Deliver(ctx, in)
	return r.GetStored(), err
}

// sendInline delivers a result's manifest, its annex (the list of side outputs) and its small blobs in one call.
func (d *deliverer) sendInline(ctx context.Context, u upload, p localResult) (stored bool, err error) {
	in := &gavelv1.DeliverRequest{Build: u.build[:], Lease: u.assignment[:], Manifest: p.manifest.Bytes(), Annex: p.encodedAnnex()}
	to, ok := d.cluster.(inlineTaker)
	if !ok || len(in.Manifest)+len(in.Annex) > inlineListBytes {
		return false, errors.ErrUnsupported
	}
	if in.Files, _, err = p.smallBlobs(); err != nil {
		return false, err
	}
	return to.DeliverInline(ctx, in)
}

// send uploads a result. The manifest and the list of side outputs go first, because the farm's store accepts only blobs that they list.
func (d *deliverer) send(ctx context.Context, p localResult) error {
	var lists []cas.Blob
	for _, raw := range [][]byte{p.manifest.Bytes(), p.encodedAnnex()} {
		if raw != nil {
			lists = append(lists, cas.Blob{Digest: cas.Of(raw), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
		}
	}
	if err := d.blobs.Upload(ctx, lists, func(cas.Digest) {}); err != nil {
		return fmt.Errorf("uploading the manifest: %w", err)
	}
	return p.upload(ctx, d.blobs)
}
