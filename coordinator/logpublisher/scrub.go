package logpublisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"gavel/internal/base/machinefault"
	"gavel/internal/base/retry"
	"gavel/internal/proof/logarchive"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Scrub checks all files of this node's log, replaces damaged files with the peers' copies, and returns how many it
// replaced. It also moves old bundles to the bucket. It calls pace with the size of each file, and stops if pace
// returns false.
func (p *Publisher) Scrub(ctx context.Context, pace func(bytes int64) bool) (repaired int, err error) {
	paths, err := p.log().Scrub(pace, func(path string, limit int64, check func([]byte) error) ([]byte, error) {
		return p.readPeers(ctx, path, limit, check)
	})
	s := bundleScrub{Publisher: p}
	s.run(ctx, pace)
	s.checkCheckpoint()
	paths, p.remade = slices.Concat(paths, s.repaired, p.remade), nil
	for _, path := range paths {
		p.config.Log.Error("a file of the transparency log was damaged on disk, and is replaced", "file", path)
	}
	if err = cmp.Or(err, s.damage); machinefault.Is(err) {
		err = fmt.Errorf("the check of its transparency log could not finish: %w", err)
	} else if err != nil {
		err = fmt.Errorf("its transparency log is damaged: %w", err)
	}
	return len(paths), errors.Join(err, s.bucket)
}

// bundleScrub is one check of all bundles for damage. A bundle is a compressed archive of the files of one range of the
// transparency log.
type bundleScrub struct {
	*Publisher
	repaired []string
	damage   error // the first that is not repaired, or that kept a file from being checked
	bucket   error // the first; the bucket is not asked again, since each try may take a minute
}

func (s *bundleScrub) run(ctx context.Context, pace func(int64) bool) {
	bundles, going := s.packer.bundles, true
	paced := func(bytes int64) bool { going = going && pace(bytes); return going }
	for n := uint64(0); n*logarchive.RangeLeaves < s.outbox.position().Leaves && going && ctx.Err() == nil; n++ {
		if n >= s.packer.whole.Load() && !bundles.Has(n) || s.bucket != nil && bundles.Moved(n) {
			s.checkUnpacked(ctx, n, paced)
			continue
		}
		err := bundles.Check(ctx, n, paced)
		if err == nil {
			s.checkUnpacked(ctx, n, paced)
		}
		if errors.Is(err, logarchive.ErrDamaged) {
			err = s.repair(ctx, n, err)
		} else if err == nil && s.bucket == nil {
			err = s.move(ctx, n)
		}
		if errors.Is(err, logarchive.ErrBucket) {
			s.bucket = cmp.Or(s.bucket, err)
		} else {
			s.damage = cmp.Or(s.damage, err)
		}
	}
	s.damage = cmp.Or(s.damage, s.packer.change(func() error {
		names, err := bundles.MendNames()
		s.repaired = append(s.repaired, names...)
		return err
	}))
}

// checkUnpacked checks, and repairs if necessary, the files of range n that are not in its bundle yet.
func (s *bundleScrub) checkUnpacked(ctx context.Context, n uint64, pace func(int64) bool) {
	var bytes int64
	err := s.packer.change(func() error {
		first := s.packer.bundles.End(n)
		leaves, err := s.leaves(first, min((n+1)*logarchive.RangeLeaves, s.outbox.position().Leaves))
		if err != nil || len(leaves) == 0 {
			return err
		}
		shown, err := s.publishedLeaves(ctx, leaves)
		if err != nil {
			return err
		}
		count := func(_ string, raw []byte) error { bytes += int64(len(raw)); return nil }
		return s.addFiles(ctx, first, leaves[:shown], count, func(path string, raw []byte) error {
			s.repaired = append(s.repaired, path)
			return errors.Join(os.RemoveAll(filepath.Join(LogDir(s.config.Dir), path)), s.log().PutFile(path, raw))
		})
	})
	if pace(bytes) {
		s.damage = cmp.Or(s.damage, err)
	}
}

// checkCheckpoint verifies the signatures of the published checkpoint, and requests a new checkpoint if they are invalid.
func (s *bundleScrub) checkCheckpoint() {
	size := s.log().Published().Size
	members, err := s.cosigners(size)
	if size == 0 || err != nil {
		return
	}
	var key []byte
	note, err := s.ReadFile(tlog.CheckpointPath, tlog.MaxNoteBytes)
	if machinefault.Is(err) {
		s.damage = cmp.Or(s.damage, err)
		return
	}
	if err == nil {
		_, key, err = s.verifyClusterNote(s.origin, note)
	}
	if err == nil {
		trust := logleaves.TrustIn(s.origin, key, members)
		_, err = trust.Open(note)
	}
	if err != nil && s.outbox.position().Leaves == size && !s.unsound.Swap(true) { // otherwise a new one is due anyway
		s.repaired = append(s.repaired, tlog.CheckpointPath)
		retry.Wake(s.grown)
	}
}

// openLog opens the log. It first removes a damaged genesis or checkpoint, which are made again.
func (p *Publisher) openLog() (err error) {
	dir := LogDir(p.config.Dir)
	remake := func(name string, check func(raw []byte) error) bool {
		raw, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || check(raw) == nil || os.Remove(filepath.Join(dir, name)) != nil {
			return false
		}
		p.remade = append(p.remade, name)
		return true
	}
	remake(logleaves.GenesisPath, func(raw []byte) error { // that of another farm stays, and is refused
		var g raftfsm.Genesis
		if err := wire.Decode(raw, &g); err != nil {
			return err
		}
		return g.Validate()
	})
	p.tiles, err = tlog.OpenLog(dir)
	if errors.Is(err, tlog.ErrDamaged) && remake(tlog.CheckpointPath, func(raw []byte) error { _, _, err := p.verifyClusterNote(p.origin, raw); return err }) {
		p.tiles, err = tlog.OpenLog(dir)
	}
	return err
}

// repair replaces the damaged bundle n, which holds the files of one range of the transparency log, by packing that
// range again. Files that are still intact are taken from the old bundle.
func (s *bundleScrub) repair(ctx context.Context, n uint64, damage error) error {
	least := max(s.packer.bundles.End(n), n*logarchive.RangeLeaves+1)
	if n < s.packer.whole.Load() {
		least = (n + 1) * logarchive.RangeLeaves
	}
	if err := s.pack(ctx, n, least); err != nil {
		return fmt.Errorf("%w; repacking the bundle failed: %v", damage, err)
	}
	s.repaired = append(s.repaired, logarchive.Path(n))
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
