package worker

import (
	"context"
	"fmt"

	"gavel/internal/protocol/salted"
	"gavel/raftfsm/build"
)

// saltedIn returns the salted digest of the outputs in dir. It fails if a file does not match the manifest,
// because the farm fines a wrong digest.
func saltedIn(ctx context.Context, dir string, m *build.Manifest, salt build.ID) (build.ID, error) {
	sums, err := salted.Sums(ctx, m, salted.InDir(dir), salt)
	if err != nil {
		return build.ID{}, err
	}
	return sums[0], nil
}

// salt sets the salted digest of a product, if the assignment needs that digest and the executor has not
// set it.
func (w *workshop) salt(ctx context.Context, l assignment, j *Job, p *Product) (err error) {
	if l.salts && p.Salted == (build.ID{}) {
		p.Salted, err = saltedIn(ctx, j.Outputs(), p.Manifest, build.Salt(w.farm, l.build, w.id))
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", errUnfit, err)
	}
	return err
}

// saltedDigest returns the salted digest of an assignment's stored result.
func (k *keptResults) saltedDigest(assignment, salt build.ID) (build.ID, error) {
	m, outputs, err := k.open(assignment)
	if err != nil {
		return build.ID{}, err
	}
	return saltedIn(context.Background(), outputs, m, salt)
}
