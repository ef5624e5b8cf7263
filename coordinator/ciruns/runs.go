// Package ciruns stores the verified token claims of CI jobs, which results each job got from a cache, the
// repository id to which each CI rule is pinned, and the purpose of each build. It does not decide who may see them. Every
// coordinator can read the records that any coordinator has stored.
package ciruns

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"gavel/cas"
	"gavel/internal/proof/cirun"
	"gavel/raftfsm/build"
)

// Runs stores the records of CI jobs, keyed by their digests.
type Runs struct {
	Kept cas.Store // is never swept. No account is granted these blobs
}

// Put stores a record and returns its digest. In a mirrored store a majority of the coordinators then has it.
func (s Runs) Put(ctx context.Context, r *cirun.Run) (build.ID, error) {
	if !r.Fits() {
		return build.ID{}, errors.New("the claims in the CI job's token are too long to store")
	}
	raw := r.Bytes()
	d := cas.Of(raw)
	missing, err := s.Kept.Missing(ctx, []cas.Digest{d})
	if err == nil && len(missing) > 0 {
		err = s.Kept.Put(ctx, d, bytes.NewReader(raw))
	}
	return d.Sum(), err
}

// Get returns the record that has this digest, or nil for the digest of zeros.
func (s Runs) Get(ctx context.Context, digest build.ID) (*cirun.Run, error) {
	if digest == (build.ID{}) {
		return nil, nil
	}
	raw, err := cas.ReadAll(ctx, s.Kept, cas.OfSum(digest, cirun.Size))
	if err != nil {
		return nil, fmt.Errorf("reading the record of a CI job: %w", err)
	}
	return cirun.Read(raw)
}
