package coordinator

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"time"

	"gavel/cas/remote"
	"gavel/coordinator/storage"
	"gavel/internal/base/retry"
)

// ownStores gives the node's directories the marks of their data format and of their farm. It changes no store that
// another farm owns. joined is true if the node is not in the genesis, so its farm has run before.
func (n *node) ownStores(joined bool) error {
	c := &n.config
	used := joined || exists(c.raftDir())
	own := storage.OwnedDirectory{Path: c.StoreDir(), Farm: n.cluster, Used: used}
	dirs := []storage.OwnedDirectory{own}
	if shared := (storage.OwnedDirectory{Path: c.sharedDir(), Farm: n.cluster, Used: used}); shared.Path != "" {
		// Farms of earlier releases may have their stores side by side in one directory. Each removes only its own files.
		if !used || shared.Check() == nil {
			dirs = []storage.OwnedDirectory{shared, own}
		}
	}
	for _, d := range dirs {
		if err := d.Check(); err != nil {
			return err
		}
	}
	if err := n.openBucketUse(joined || used && exists(own.Path)); err != nil {
		return err
	}
	if err := n.markFormat(); err != nil {
		return err
	}
	for _, d := range dirs {
		if err := d.Mark(); err != nil {
			return err
		}
	}
	return nil
}

// openBucketUse opens the record of the bucket that the node has used, if its blobs are in S3. inherited is true if
// the farm has used that bucket before this node kept a record.
func (n *node) openBucketUse(inherited bool) error {
	at, err := remote.Parse(n.config.Store)
	if err != nil || at.Scheme != "s3" {
		return nil // a directory or a CAS; openRemote reports a malformed address
	}
	var place string
	if inherited {
		place = bucketPlace(at)
	}
	n.bucketUse, err = storage.OpenUse(filepath.Join(n.config.Dir, "bucket-used"), place)
	return err
}

// bucketPlace names a prefix without the service's address, because machines may reach one service by several.
func bucketPlace(at remote.Address) string { return "s3://" + path.Join(at.Host, at.Path) }

// openPrefix returns the mark of the bucket's prefix. It reads that mark as soon as the bucket answers, and stops the
// node if the prefix belongs to another farm.
func (n *node) openPrefix(objects storage.Objects, place string) *storage.Prefix {
	prefix := storage.NewPrefix(storage.PrefixConfig{
		Objects: objects, Place: place, Farm: n.cluster, Use: n.bucketUse,
		Recovery: func() [32]byte { return n.members.chain.Rosters().RecoveryID(n.cluster) },
	})
	n.startLoop(func(ctx context.Context) {
		pauses := retry.Backoff{First: time.Second, Most: time.Minute}
		owner, err := prefix.Check(ctx)
		for err != nil && !errors.Is(err, storage.ErrRefused) {
			if !pauses.Pause(ctx) {
				return
			}
			owner, err = prefix.Check(ctx)
		}
		if err != nil {
			select {
			case n.failed <- err:
			case <-ctx.Done():
			}
		} else if owner.Warning != "" {
			n.log.Warn(owner.Warning)
		}
	})
	return prefix
}

// ownerWarning says why expired blobs stay in the bucket, or returns "". A farm that keeps its blobs for ever need not
// confirm its prefix.
func (s *stores) ownerWarning() string {
	if s.bucket == nil {
		return ""
	}
	owner := s.bucket.Owner.Last()
	if p := s.retained(); p.Known && p.Blobs == 0 && owner.Ownership == storage.Unconfirmed {
		return ""
	}
	return owner.Warning
}
