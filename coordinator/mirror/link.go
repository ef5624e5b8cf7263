package mirror

import (
	"context"
	"io"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/coordinator/members"
)

// Beside tells b where other coordinators on this machine keep their copies of this store: `dir` maps a name to a directory. Large
// blobs are then hard-linked from there, so they need no transfer and are stored only once. Call Beside before Register.
func (b *Blobs) Beside(dir func(coordinator string) string) { b.mirrored.links = &links{b.here, dir} }

// links hard-links blobs into this store from the stores of other coordinators on the same machine.
type links struct {
	here *disk.Store
	dir  func(coordinator string) string
}

// possible reports whether an item has its own file in this store, so that a peer can link it. l may be nil.
func (l *links) possible(key string) bool {
	if l == nil {
		return false
	}
	d, err := cas.ParseDigest(key)
	return err == nil && d.Size > linkBytes && l.here.Has(d)
}

// linkFromPeer copies a blob by making a hard link to the file of a peer on this machine, and reports whether it
// succeeded. l may be nil.
//
// `fresh` says that the blob was just uploaded. Any other blob is read once to verify it. The reason is that the peer's
// file may be a link to the very file that this node has set aside as damaged. linkFromPeer then fails, and the blob is
// transferred normally, which makes the peer find the damage too.
func (l *links) linkFromPeer(ctx context.Context, from members.Peer, key string, fresh bool) bool {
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
