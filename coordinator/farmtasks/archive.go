package farmtasks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var (
	bucketBlocks = []byte("blocks") // number, 8 bytes big-endian → block, in zstd. Its sequence is the last number
	bucketPlaces = []byte("places") // build id → number of its block
	bucketBuilds = []byte("builds") // build id → canonical record, as formats before 10 wrote it; places comes first
	bucketOrder  = []byte("order")  // sequence of submission, 8 bytes big-endian → build id
	bucketTries  = []byte("tries")  // build.TryKey → id of the build that replaces another
)

// Archive is this node's own file of settled builds, in which they stay after they have left the farm state. A node
// that was offline while thousands of builds settled is missing some of them, but its peers have them.
type Archive struct {
	db     *bbolt.DB
	blocks blocks
}

// OpenArchive opens the file at path and creates it if necessary.
func OpenArchive(path string) (*Archive, error) {
	blocks, err := newBlocks()
	if err != nil {
		return nil, fmt.Errorf("opening the archive %s: %w", path, err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("opening the archive %s: another process holds it; stop that node first", path)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the archive %s: %w", path, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{bucketBlocks, bucketPlaces, bucketBuilds, bucketOrder, bucketTries} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("preparing the archive %s: %w", path, err), db.Close())
	}
	return &Archive{db, blocks}, nil
}

// Close closes the file.
func (a *Archive) Close() error { return a.db.Close() }

// Put stores settled builds, either all or none. It replaces a build only with a newer
// version.
func (a *Archive) Put(builds []*build.Build) error {
	err := a.db.Update(func(tx *bbolt.Tx) error {
		var newer []*build.Build
		versions, order := map[ID]uint64{}, tx.Bucket(bucketOrder)
		order.FillPercent = 0.9 // builds settle nearly in their order
		for _, b := range builds {
			if b.State != build.Settled {
				return fmt.Errorf("build %s is %v, but only settled builds can be archived", shortid.Of(b.ID), b.State)
			}
			if old, err := a.get(tx, b.ID); err == nil && old.Version >= b.Version || versions[b.ID] > b.Version {
				continue
			}
			newer, versions[b.ID] = append(newer, b), b.Version
			if err := order.Put(key(b.Sequence), b.ID[:]); err != nil {
				return err
			}
			if b.Terms.Replaces != (ID{}) {
				try := build.TryKey(b.Requester, b.Terms.Replaces, &b.Terms)
				if err := tx.Bucket(bucketTries).Put(try[:], b.ID[:]); err != nil {
					return err
				}
			}
		}
		return a.blocks.write(tx, newer)
	})
	if err != nil {
		return fmt.Errorf("archiving %d builds: %w", len(builds), err)
	}
	return nil
}

// ErrNotArchived is wrapped if a build is not in this node's archive.
var ErrNotArchived = errors.New("build is not in this node's archive")

// Get returns an archived build, or an error that wraps ErrNotArchived.
func (a *Archive) Get(id ID) (b *build.Build, err error) {
	err = a.db.View(func(tx *bbolt.Tx) error {
		b, err = a.get(tx, id)
		return err
	})
	return b, err
}

// NextTry returns the archived build that has the key build.TryKey, or zero.
func (a *Archive) NextTry(try ID) (id ID, err error) {
	err = a.db.View(func(tx *bbolt.Tx) error {
		copy(id[:], tx.Bucket(bucketTries).Get(try[:]))
		return nil
	})
	return id, err
}

func (a *Archive) get(tx *bbolt.Tx, id ID) (*build.Build, error) {
	raw, err := a.blocks.record(tx, id)
	if raw == nil && err == nil {
		return nil, fmt.Errorf("%w: %s", ErrNotArchived, shortid.Of(id))
	}
	b := new(build.Build)
	if err == nil {
		err = wire.Decode(raw, b)
	}
	if err != nil {
		return nil, fmt.Errorf("reading build %s from the archive: %w", shortid.Of(id), err)
	}
	return b, nil
}

// Records returns encoded builds in the order of submission, starting at the sequence number `from`. It stops once
// their total size reaches enoughBytes.
func (a *Archive) Records(from uint64, enoughBytes int) (out [][]byte, err error) {
	err = a.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketOrder).Cursor()
		for k, id := c.Seek(key(from)); k != nil && enoughBytes > 0; k, id = c.Next() {
			raw, err := a.blocks.record(tx, ID(id))
			if err != nil {
				return fmt.Errorf("reading build %s from the archive: %w", shortid.Of(ID(id)), err)
			}
			out, enoughBytes = append(out, bytes.Clone(raw)), enoughBytes-len(raw)
		}
		return nil
	})
	return out, err
}

// archiveLoop copies settled builds into the archive, beginning with those that had settled before it started. It
// remembers which builds it has archived, so that each check is cheap. It delays small batches, because each write
// syncs twice and compresses the last block again. The delay is safe, because the farm state still has those builds,
// even after a crash.
func (d *Duties) archiveLoop(ctx context.Context) {
	put := make(map[ID]uint64) // versions
	known := func(id ID, version uint64) bool { return put[id] >= version }
	var restsUntil time.Time
	for {
		changed, stops := d.config.Source.Changed(), ctx.Err() != nil
		settled, pause := d.config.Source.Settled(archiveBatch, known), true
		waits := len(settled) > 0 && len(settled) < archiveEnough && time.Now().Before(restsUntil) && !stops
		if len(settled) > 0 && !waits {
			if err := d.config.Archive.Put(settled); err != nil {
				d.log.Error("archiving", "error", err)
			} else {
				for _, b := range settled {
					put[b.ID] = b.Version
				}
				pause = len(settled) < archiveBatch
			}
			if pause {
				restsUntil = time.Now().Add(archiveRest)
			}
		}
		if len(put) > maxRemembered {
			clear(put) // they are checked once more, and found in the archive
		}
		if stops {
			return
		}
		if pause {
			retry.Pause(ctx, archivePause)
		}
		if waits || len(settled) == archiveBatch {
			continue // some wait, or there may be more
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// CopyTo writes the archive as it is now to a file.
func (a *Archive) CopyTo(path string) error {
	return a.db.View(func(tx *bbolt.Tx) error { return tx.CopyFile(path, 0o600) })
}
