package coordinator

import (
	"context"
	"log/slog"
	"time"

	"gavel/cas/remote"
	"gavel/internal/retry"
)

const (
	// brokenAfter is when an upload to a bucket counts as broken. No upload from a coordinator's disk
	// takes so long, and no clock is so wrong.
	brokenAfter = 24 * time.Hour
	// brokenEvery is how often a coordinator looks for such uploads, in one request.
	brokenEvery = time.Hour
)

// removeBrokenUploads removes the parts of broken uploads from a service that has such parts, until ctx ends. It is no
// part of the sweep, because a farm that keeps its blobs for ever has none.
func removeBrokenUploads(ctx context.Context, from remote.Service, log *slog.Logger) {
	bucket, ok := from.(interface {
		RemoveBroken(ctx context.Context, before time.Time) (uploads int, err error)
	})
	for ; ok; ok = retry.Pause(ctx, brokenEvery) {
		n, err := bucket.RemoveBroken(ctx, time.Now().Add(-brokenAfter))
		if n > 0 {
			log.Info("removed the parts of broken uploads", "uploads", n)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("parts of broken uploads stay for now", "why", err)
		}
	}
}
