package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/internal/proof/history"
)

// Scrub checks all tiles and bundles of this node's log, and replaces damaged ones with what peers have. It returns how
// many it has replaced. It also moves old bundles to the bucket. pace is told the size of each file, and ends the scrub
// by returning false.
func (p *Publisher) Scrub(ctx context.Context, pace func(bytes int64) bool) (mended int, err error) {
	paths, err := p.log().Scrub(pace, func(path string, limit int64, check func([]byte) error) ([]byte, error) {
		return p.readPeers(ctx, path, limit, check)
	})
	s := bundleScrub{Publisher: p}
	s.run(ctx, pace)
	paths = append(paths, s.mended...)
	for _, path := range paths {
		p.config.Log.Error("a file of the transparency log was damaged on disk, and is replaced", "file", path)
	}
	if err = cmp.Or(err, s.damage); err != nil {
		err = fmt.Errorf("its transparency log is damaged: %w", err)
	}
	return len(paths), errors.Join(err, s.bucket)
}

// bundleScrub is one pass over the bundles.
type bundleScrub struct {
	*Publisher
	mended []string
	damage error // the first that is not mended
	bucket error // the first; the bucket is not asked again, since each try may take a minute
}

func (s *bundleScrub) run(ctx context.Context, pace func(int64) bool) {
	bundles, going := s.packer.bundles, true
	paced := func(bytes int64) bool { going = going && pace(bytes); return going }
	for n := uint64(0); n*history.RangeLeaves < s.outbox.position().Leaves && going && ctx.Err() == nil; n++ {
		if n >= s.packer.whole.Load() && !bundles.Has(n) || s.bucket != nil && bundles.Moved(n) {
			continue
		}
		err := bundles.Check(ctx, n, paced)
		if errors.Is(err, history.ErrDamaged) {
			err = s.mend(ctx, n, err)
		} else if err == nil && s.bucket == nil {
			err = s.move(ctx, n)
		}
		if errors.Is(err, history.ErrBucket) {
			s.bucket = cmp.Or(s.bucket, err)
		} else {
			s.damage = cmp.Or(s.damage, err)
		}
	}
	s.damage = cmp.Or(s.damage, s.packer.change(func() error {
		names, err := bundles.MendNames()
		s.mended = append(s.mended, names...)
		return err
	}))
}

// mend packs a range again. The files in undamaged blocks come from the old bundle.
func (s *bundleScrub) mend(ctx context.Context, n uint64, damage error) error {
	least := max(s.packer.bundles.End(n), n*history.RangeLeaves+1)
	if n < s.packer.whole.Load() {
		least = (n + 1) * history.RangeLeaves
	}
	if err := s.pack(ctx, n, least); err != nil {
		return fmt.Errorf("%w; repacking the bundle failed: %v", damage, err)
	}
	s.mended = append(s.mended, history.Path(n))
	return nil
}

// move moves a bundle to the bucket if it is old enough.
func (s *bundleScrub) move(ctx context.Context, n uint64) error {
	if s.config.MoveAfter == 0 {
		return nil
	}
	drop, err := s.packer.bundles.Upload(ctx, n, time.Now().Add(-s.config.MoveAfter))
	if drop == nil {
		return err
	}
	if err := s.packer.change(drop); err != nil {
		s.config.Log.Warn("a bundle of the history stays on this machine", "error", err)
	}
	return nil
}
