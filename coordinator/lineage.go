package coordinator

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	"gavel/cas"
	"gavel/coordinator/lineageindex"
	"gavel/coordinator/mirror"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

func (c *Config) lineageFile() string { return filepath.Join(c.Dir, "lineage.db") }

// openLineage opens the file index and keeps the index up to date. It also wraps files.swept, so that the
// sweeper does not delete data that proofs need. So call openLineage before the sweeper starts.
func (n *node) openLineage(files *stores) error {
	x, err := lineageindex.Open(n.config.lineageFile())
	if err != nil {
		return err
	}
	n.onStop(x.Close)
	if x.Empty() { // a crash before the file is gone leaves the index empty
		if err := n.config.forgetKnown(); err != nil {
			return err
		}
	}
	n.lineage = lineageindex.New(lineageindex.Config{
		Index: x, Farm: n.service, Logged: n.evidence, Store: indexedBlobs{files}, Book: n.answers.Book, Retain: func() time.Duration { return n.uptime.Age(files.retained().Proofs) },
		Silent: n.vitals.Load().Silent, Full: n.vitals.Load().Full,
	})
	n.answers.Refuted = n.lineage.Refuted
	files.swept = n.lineage.Keeping(files.swept)
	n.startLoop(asMaintenance(n.lineage.Run))
	return nil
}

// indexedBlobs is the blob store through which the file index reads blobs.
type indexedBlobs struct{ *stores }

// Open implements cas.Opener. If the lineage index fails to find a blob while indexing, it treats that blob as gone
// forever. So when a read for background work finds nothing, Open tries again with mirror.Certain. That lookup trusts
// only coordinators whose stores are undamaged.
func (s indexedBlobs) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if !cas.IsRoutine(ctx) { // a user's question
		return s.served.Open(ctx, d)
	}
	// A copy must stay until the index has marked it. With a lease, all evidence would count against every member's
	// budget after a join.
	ctx = cas.Routine(ctx, cas.LastUses{d.String(): s.evictor.Unleased()})
	r, err := s.served.Open(ctx, d)
	if errors.Is(err, cas.ErrNotFound) {
		return s.served.Open(mirror.Certain(ctx), d)
	}
	return r, err
}

// reuse records that an account gets the result of the earlier build b from the farm state's cache. It fails if that
// result has been refuted. It is used as service.Config.Reuse.
//
// A result in that cache can be refuted only if it was built warm, that is, with directories kept from earlier builds.
// So only for such a result does reuse first wait for the lineage index, which knows the refutations.
func (n *node) reuse(ctx context.Context, account build.ID, b *build.Build) error {
	if b.Assurance().Warm {
		if err := n.lineage.AwaitIndexed(ctx, indexTimeout); err != nil {
			return err
		}
	}
	return n.answers.Hit(ctx, account, b, lineage.Alone)
}
