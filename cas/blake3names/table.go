package blake3names

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/zeebo/blake3"

	"gavel/cas"
	"gavel/internal/store/rows"
)

// Of returns the BLAKE3 name of a blob.
func Of(content []byte) cas.Digest {
	sum := blake3.Sum256(content)
	return named(sum[:], int64(len(content)))
}

func named(sum []byte, size int64) cas.Digest {
	if size == 0 {
		return cas.Empty
	}
	return cas.Digest{Hash: hex.EncodeToString(sum), Size: size}
}

var emptyHash = func() string { sum := blake3.Sum256(nil); return hex.EncodeToString(sum[:]) }()

// FromProto checks a BLAKE3 name in a REAPI message. The name of the empty blob becomes cas.Empty,
// because every store has it under that name.
func FromProto(p *repb.Digest) (cas.Digest, error) {
	if p.GetSizeBytes() == 0 && p.GetHash() == emptyHash {
		return cas.Empty, nil
	}
	return cas.FromProto(p)
}

// Proto converts a BLAKE3 digest to the REAPI message that clients expect.
func Proto(d cas.Digest) *repb.Digest {
	if d == cas.Empty {
		return &repb.Digest{Hash: emptyHash}
	}
	return d.Proto()
}

// Table maps between the BLAKE3 and SHA-256 digests of blobs, with a row for each direction. An entry that is lost in a
// power cut is recreated when the blob is next uploaded or delivered.
type Table struct {
	names  storedRows
	dir    string // where large blobs wait until their own name is known
	copies Copies // nil if no other machine has a table
}

// storedRows is the interface of a rows.Table. It is implemented only on Linux, so that gavel for other systems links
// no database engine.
type storedRows interface {
	Get(key []byte) (*rows.Row, error)
	Put(...rows.Row) error
	Scan(ctx context.Context, prefix []byte, visit func(rows.Row) error) error
	Sweep(ctx context.Context, before time.Time, unwanted func(rows.Row) bool) error
}

func (t *Table) find(by rows.Function, d cas.Digest) (cas.Digest, bool, error) {
	if d == cas.Empty {
		return d, true, nil
	}
	if err := d.Validate(); err != nil {
		return cas.Digest{}, false, err
	}
	r, err := t.names.Get(by.Key(d))
	if err != nil {
		return cas.Digest{}, false, fmt.Errorf("reading a blob's digest under the other hash function: %w", err)
	}
	if r == nil {
		return cas.Digest{}, false, nil
	}
	_, _, to, ok := rows.NameOf(*r)
	return to, ok && to.Size == d.Size, nil
}

// Own returns the SHA-256 name of a blob that is named by BLAKE3, if this machine knows it.
func (t *Table) Own(other cas.Digest) (cas.Digest, bool, error) { return t.find(rows.Blake3, other) }

// blake3Of returns the BLAKE3 digest of the blob with the SHA-256 digest d, and reports whether the table has it.
func (t *Table) blake3Of(d cas.Digest) (cas.Digest, bool, error) { return t.find(rows.SHA256, d) }

// Add records a blob's BLAKE3 and SHA-256 digests on this machine. The caller must have verified both.
func (t *Table) Add(other, own cas.Digest) error {
	if own == cas.Empty {
		return nil
	}
	err := errors.Join(other.Validate(), own.Validate())
	now := time.Now()
	if err == nil {
		err = t.names.Put(rows.Blake3.Name(other, own, now), rows.SHA256.Name(own, other, now))
	}
	if err != nil {
		return fmt.Errorf("recording a blob's digest under the other hash function: %w", err)
	}
	return nil
}

// Each calls visit for every BLAKE3 name on this machine, until visit fails.
func (t *Table) Each(ctx context.Context, visit func(other cas.Digest, made time.Time) error) error {
	return t.names.Scan(ctx, []byte{byte(rows.Blake3)}, func(r rows.Row) error {
		if _, other, _, ok := rows.NameOf(r); ok {
			return visit(other, r.Time)
		}
		return nil
	})
}

// Sweep removes the entries that are older than `before` and whose blobs are gone. has reports whether a blob exists.
// It must not count as a use of the blob, or no blob would ever expire.
func (t *Table) Sweep(ctx context.Context, before time.Time, has func(cas.Digest) bool) error {
	return t.names.Sweep(ctx, before, func(r rows.Row) bool {
		by, own, to, ok := rows.NameOf(r)
		if by == rows.Blake3 {
			own = to
		}
		return !ok || !has(own)
	})
}
