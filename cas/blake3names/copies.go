package blake3names

import (
	"context"

	"gavel/cas"
)

// Copies gives access to the name tables of other machines. All digests in its methods are BLAKE3 digests.
type Copies interface {
	// Fetch looks up these digests on the other machines, and adds the results to this machine's table.
	Fetch(ctx context.Context, others []cas.Digest) error
	// Spread sends one entry of this machine's table to the other machines.
	Spread(ctx context.Context, other cas.Digest) error
}

// WithCopies returns the same table, whose views also use the tables of other machines.
func (t *Table) WithCopies(c Copies) *Table { return &Table{t.names, t.dir, c} }

// fetch asks the other machines for the SHA-256 digests that belong to the given BLAKE3 digests. It skips the digests
// that this machine's table has already.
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

// record adds a blob's BLAKE3 and SHA-256 digests to this table, and sends the entry to the other machines.
func (t *Table) record(ctx context.Context, other, own cas.Digest) error {
	if err := t.Add(other, own); err != nil || t.copies == nil || own == cas.Empty {
		return err
	}
	return t.copies.Spread(ctx, other)
}
