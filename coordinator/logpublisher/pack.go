package logpublisher

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"gavel/internal/base/machinefault"
	"gavel/internal/base/retry"
	"gavel/internal/proof/logarchive"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// packer holds the state for packing the transparency log's files into compressed bundles, one for each range of
// leaves. The leaves determine which files belong in a bundle. So a lost bundle is simply packed again, like a new one.
type packer struct {
	bundles *logarchive.Dir
	writing chan struct{} // full while bundles change. A mutex would stop the simulator's clock while a peer is asked
	backups atomic.Int32  // that are being written; no range is packed meanwhile
	whole   atomic.Uint64 // all ranges before this one were packed to their end
}

// await waits until the running change to the bundles, if any, is done.
func (k *packer) await() { _ = k.change(func() error { return nil }) }

func (k *packer) change(do func() error) error {
	k.writing <- struct{}{}
	defer func() { <-k.writing }()
	return do()
}

// errLater says that a range cannot be packed yet.
var errLater = errors.New("packing must wait until a running backup ends, or until an epoch's secrets may be published")

// packHistory packs each range of the log into a bundle once the range is full, and tidies the log periodically, until
// ctx ends.
func (p *Publisher) packHistory(ctx context.Context) {
	tidied, published := time.Now(), p.log().Published().Size
	for pause := packPause; retry.Pause(ctx, pause); {
		var err error
		if time.Since(tidied) < tidyEvery {
			err = p.packRanges(ctx, false)
		} else {
			err = p.tidy(ctx, published)
			tidied, published = time.Now(), p.log().Published().Size
		}
		pause = packPause
		if err != nil && ctx.Err() == nil {
			p.config.Log.Warn("packing the history waits", "error", err)
			pause = tidyEvery
		}
	}
}

// Tidy packs every file that can be packed now, and removes the partial tiles of earlier checkpoints.
func (p *Publisher) Tidy(ctx context.Context) error { return p.tidy(ctx, p.log().Published().Size) }

// tidy packs all ranges of the transparency log, including the last, incomplete one, and removes files that are no
// longer needed. Unlike Tidy, it keeps the partly filled tiles that a reader needs for a checkpoint with `size` or more
// leaves.
func (p *Publisher) tidy(ctx context.Context, size uint64) error {
	err := p.packRanges(ctx, true)
	p.log().Thin(size)
	return errors.Join(err, p.packer.change(func() error { return p.packer.bundles.Sweep(ctx) }))
}

// packRanges packs the full ranges, and the last one too if partly is set. A range that fails does not hold up
// later ones.
func (p *Publisher) packRanges(ctx context.Context, partly bool) (failed error) {
	leaves := p.outbox.position().Leaves
	if !partly {
		leaves -= leaves % logarchive.RangeLeaves
	}
	for n := p.packer.whole.Load(); n*logarchive.RangeLeaves < leaves && ctx.Err() == nil; n++ {
		full, packed := (n+1)*logarchive.RangeLeaves, p.packer.bundles.End(n)
		if packed < min(leaves, full) {
			least := full
			if partly {
				least = packed + 1
			}
			err := p.pack(ctx, n, least)
			if errors.Is(err, errLater) {
				break
			}
			failed = cmp.Or(failed, err)
		}
		if p.packer.bundles.End(n) == full {
			p.packer.whole.CompareAndSwap(n, n+1)
		}
	}
	return failed
}

// pack packs the published files of range n of the transparency log into one compressed bundle. A range is
// logarchive.RangeLeaves consecutive leaves. pack checks each file against the log, and replaces a damaged or missing file
// with a peer's copy.
//
// The argument `least` is the smallest log size that the bundle must cover. pack returns errLater if the published
// files do not reach that far, or while a backup is being written.
func (p *Publisher) pack(ctx context.Context, n, least uint64) error {
	return p.packer.change(func() error {
		first := n * logarchive.RangeLeaves
		end := min(first+logarchive.RangeLeaves, p.outbox.position().Leaves)
		if p.packer.backups.Load() > 0 || end < least { // after the position is read; see Freeze
			return errLater
		}
		leaves, err := p.leaves(first, end)
		if err != nil {
			return err
		}
		shown, err := p.publishedLeaves(ctx, leaves)
		if err != nil {
			return err
		}
		if end = first + uint64(shown); end < least {
			return errLater
		}
		if err := p.outbox.commit(nil); err != nil { // also after a crash, no bundle goes beyond the position
			return err
		}
		err = p.packer.bundles.Pack(end, func(add func(string, []byte) error) error {
			return p.addFiles(ctx, first, leaves[:shown], add, func(string, []byte) error { return nil })
		})
		if err != nil {
			return err
		}
		return p.log().Flush() // the packed files are gone, and need no sync any more
	})
}

// leaves returns a half-open range of leaves of this node's log.
func (p *Publisher) leaves(from, to uint64) (all []*logleaves.Leaf, err error) {
	for from < to {
		entries, err := p.log().EntriesFrom(from)
		if err != nil {
			return nil, err
		}
		for _, raw := range entries[:min(uint64(len(entries)), to-from)] {
			leaf, err := logleaves.Read(raw)
			if err != nil {
				return nil, fmt.Errorf("leaf %d: %w", from, err)
			}
			all, from = append(all, leaf), from+1
		}
	}
	return all, nil
}

// publishedLeaves returns how many of the given leaves, counted from the first, have their files published. The count
// stops at the first leaf that records an epoch (a stretch of Raft entries) whose entries are not published yet.
func (p *Publisher) publishedLeaves(ctx context.Context, leaves []*logleaves.Leaf) (int, error) {
	held, err := p.outbox.nextEpoch()
	for i, leaf := range leaves {
		if held != nil && leaf.Epoch != nil && leaf.Epoch.Number >= held.Number {
			// A node that is behind holds epochs that it has copied from a peer already.
			if _, err := p.files.Read(ctx, logleaves.EpochPath(leaf.Epoch.Number), logleaves.MaxEpochBytes); errors.Is(err, fs.ErrNotExist) {
				return i, nil
			}
		}
	}
	return len(leaves), err
}

// addFiles calls add with the files of the epochs and builds that begin in the given leaves. It adds them in log order,
// which keeps similar files together. It calls `copied` for each file that had to be fetched from a peer.
func (p *Publisher) addFiles(ctx context.Context, first uint64, leaves []*logleaves.Leaf, add, copied func(string, []byte) error) error {
	read := func(path string, limit int64, check func([]byte) error) ([]byte, error) {
		raw, own := p.files.Read(ctx, path, limit)
		if own == nil {
			own = check(raw)
		}
		if own == nil || ctx.Err() != nil {
			return raw, ctx.Err()
		}
		if machinefault.Is(own) {
			return nil, own
		}
		raw, err := p.readPeers(ctx, path, limit, check)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", path, own), err)
		}
		return raw, copied(path, raw)
	}
	builds, err := p.outbox.buildsAt(first, first+uint64(len(leaves)))
	if err != nil {
		return err
	}
	for i, leaf := range leaves {
		if e := leaf.Epoch; e != nil {
			raw, err := read(logleaves.EpochPath(e.Number), logleaves.MaxEpochBytes, func(raw []byte) error { return checkEpoch(e, raw) })
			if err == nil {
				err = add(logleaves.EpochPath(e.Number), raw)
			}
			if err != nil {
				return fmt.Errorf("epoch %d: %w", e.Number, err)
			}
		}
		b, ok := builds[first+uint64(i)]
		if !ok {
			continue
		}
		at := span{first: b.Place.First, leaves: leaves[i:min(len(leaves), i+int(b.Place.leaves()))]}
		if uint64(len(at.leaves)) < b.Place.leaves() { // its last leaves are in the next range
			if at.leaves, err = p.leaves(at.first, at.first+b.Place.leaves()); err != nil {
				return err
			}
		}
		files, err := readBuild(&b, &at, read)
		for _, f := range files {
			if err == nil {
				err = add(f.Path, f.Content)
			}
		}
		if err != nil {
			return fmt.Errorf("build %x: %w", b.Build, err)
		}
	}
	return nil
}

// buildsAt returns the builds whose first leaf is in the range [from, to), keyed by that leaf's number.
func (o *outbox) buildsAt(from, to uint64) (builds map[uint64]LoggedBuild, err error) {
	builds = map[uint64]LoggedBuild{}
	items := int(o.position().Logged)
	err = o.db.view(func(tx *bbolt.Tx) (err error) {
		c := tx.Bucket(bucketCertified).Cursor()
		// next returns the first build from an item on; ok is false if there is none.
		next := func(item uint64) (b LoggedBuild, ok bool) {
			k, id := c.Seek(numberKey(item))
			if k == nil || err != nil {
				return b, false
			}
			b = LoggedBuild{Item: binary.BigEndian.Uint64(k), Build: ID(id)}
			err = wire.Decode(tx.Bucket(bucketBuilds).Get(id), &b.Place)
			return b, err == nil
		}
		begin := sort.Search(items, func(item int) bool {
			b, ok := next(uint64(item))
			return !ok || b.Place.First >= from
		})
		for b, ok := next(uint64(begin)); ok && b.Place.First < to; b, ok = next(b.Item + 1) {
			builds[b.Place.First] = b
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listing the builds in the log: %w", err)
	}
	return builds, nil
}
