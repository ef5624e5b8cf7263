package mirror

import (
	"context"
	"io"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/coordinator/members"
)

// Beside names the directories in which other coordinators on this machine keep this store. Large blobs then become hard
// links to their files, so they are not transferred and are stored once. Call it before Register.
func (b *Blobs) Beside(dir func(coordinator string) string) { b.shelf.links = &links{b.here, dir} }

// links makes the hard links of one store.
type links struct {
	here *disk.Store
	dir  func(coordinator string) string
}

// possible reports whether an item is a file of this store. l may be nil.
func (l *links) possible(key string) bool {
	if l == nil {
		return false
	}
	d, err := cas.ParseDigest(key)
	return err == nil && d.Size > linkBytes && l.here.Has(d)
}

// take links a peer's blob, and reports whether that has worked. l may be nil.
//
// Read the blob first, unless it was just uploaded. It may be the same file that this node has set aside as damaged. In
// that case a normal transfer follows, and the peer finds the damage too.
func (l *links) take(ctx context.Context, from members.Peer, key string, fresh bool) bool {
	d, err := cas.ParseDigest(key)
	if l == nil || err != nil {
		return false
	}
	if linked, err := l.here.LinkFrom(ctx, l.dir(from.Name), d); err != nil || !linked || fresh {
		return linked && err == nil
	}
	r, err := l.here.Open(ctx, d)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
		r.Close()
	}
	return err == nil
}
