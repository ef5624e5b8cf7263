package coordinator

import (
	"context"
	"log/slog"
	"time"

	"gavel/cas/remote"
	"gavel/internal/base/retry"
)

const (
	// brokenAfter is the age at which an unfinished upload to a bucket counts as broken. The value is far
	// above the duration of any real upload, and far above any clock skew.
	brokenAfter = 24 * time.Hour
	// brokenEvery is how often a coordinator looks for broken uploads. Each check
	// takes one request.
	brokenEvery = time.Hour
)

// removeBrokenUploads regularly removes the parts of broken uploads until ctx ends, if the service
// supports that. The sweeper, which deletes unused blobs, cannot do this job: it does not run in a farm
// that keeps its blobs forever. The uploads of another farm stay.
func (s *stores) removeBrokenUploads(ctx context.Context, from remote.Service, log *slog.Logger) {
	bucket, ok := from.(interface {
		RemoveBroken(ctx context.Context, before time.Time) (uploads int, err error)
	})
	for ; ok; ok = retry.Pause(ctx, brokenEvery) {
		if s.bucket != nil && !s.bucket.IsOwner(ctx) {
			continue
		}
		n, err := bucket.RemoveBroken(ctx, s.expiryCutoff(brokenAfter))
		if n > 0 {
			log.Info("removed the parts of broken uploads", "uploads", n)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("parts of broken uploads stay for now", "why", err)
		}
	}
}
