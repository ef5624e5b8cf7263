package worker

import (
	"context"
	"fmt"

	"gavel/internal/protocol/salted"
	"gavel/raftfsm/build"
)

// salted returns the salted digest of a result. It fails if a file does not match the manifest,
// because the farm fines a wrong digest.
func (p parcel) salted(ctx context.Context, salt build.ID) (build.ID, error) {
	sums, err := salted.Sums(ctx, p.manifest, p.open, salt)
	if err != nil {
		return build.ID{}, err
	}
	return sums[0], nil
}

// salt sets the salted digest of a product, if the assignment needs that digest and the executor has not
// set it.
func (w *workshop) salt(ctx context.Context, l assignment, j *Job, p *Product) (err error) {
	if l.salts && p.Salted == (build.ID{}) {
		p.Salted, err = p.parcel(j).salted(ctx, build.Salt(w.farm, l.build, w.id))
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", errUnfit, err)
	}
	return err
}

// saltedDigest returns the salted digest of an assignment's stored result.
func (k *keptResults) saltedDigest(assignment, salt build.ID) (build.ID, error) {
	p, err := k.readParcel(assignment)
	if err != nil {
		return build.ID{}, err
	}
	return p.salted(context.Background(), salt)
}
