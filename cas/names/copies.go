package names

import (
	"context"

	"gavel/cas"
)

// Copies are the tables of other machines. All digests are BLAKE3 names.
type Copies interface {
	// Fetch adds to this machine's table what the others know of these names.
	Fetch(ctx context.Context, others []cas.Digest) error
	// Spread tells the others a name of this machine's table.
	Spread(ctx context.Context, other cas.Digest) error
}

// WithCopies returns the same table, whose views also use the tables of other machines.
func (t *Table) WithCopies(c Copies) *Table { return &Table{t.names, t.dir, c} }

// fetch asks other machines for the names that this one does not know.
func (t *Table) fetch(ctx context.Context, others ...cas.Digest) error {
	if t.copies == nil {
		return nil
	}
	var unknown []cas.Digest
	for _, d := range others {
		if _, ok, _ := t.Own(d); !ok { // the caller's own look reports an error
			unknown = append(unknown, d)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return t.copies.Fetch(ctx, unknown)
}

// record is Add on all machines.
func (t *Table) record(ctx context.Context, other, own cas.Digest) error {
	if err := t.Add(other, own); err != nil || t.copies == nil || own == cas.Empty {
		return err
	}
	return t.copies.Spread(ctx, other)
}
