package names

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/zeebo/blake3"

	"gavel/cas"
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

// Proto returns a BLAKE3 name as clients know it.
func Proto(d cas.Digest) *repb.Digest {
	if d == cas.Empty {
		return &repb.Digest{Hash: emptyHash}
	}
	return d.Proto()
}

// Table has both names of blobs. Each is a symbolic link, so that a name takes one step to make and
// to read. Several processes can share a table. A name that a crash takes away is made again when
// the blob is uploaded or delivered once more.
type Table struct {
	dir    string
	copies Copies // nil if no other machine has a table
}

// Open opens the table in dir, which may not exist yet.
func Open(dir string) *Table { return &Table{dir: dir} }

// The directories of a table: names of either kind lead to those of the other.
const toOwn, toOther = "blake3", "sha256"

func (t *Table) path(kind string, d cas.Digest) string {
	return filepath.Join(t.dir, kind, d.Hash[:2], d.Hash)
}

func (t *Table) find(kind string, d cas.Digest) (cas.Digest, bool, error) {
	if d == cas.Empty {
		return d, true, nil
	}
	target, err := os.Readlink(t.path(kind, d))
	if errors.Is(err, fs.ErrNotExist) {
		return cas.Digest{}, false, nil
	}
	if err != nil {
		return cas.Digest{}, false, fmt.Errorf("reading a blob's other name: %w", err)
	}
	out, err := cas.ParseDigest(target)
	return out, err == nil && out.Size == d.Size, err
}

// own returns the SHA-256 name of a blob that is named by BLAKE3.
func (t *Table) own(d cas.Digest) (cas.Digest, bool, error) { return t.find(toOwn, d) }

// other returns the BLAKE3 name of a blob.
func (t *Table) other(d cas.Digest) (cas.Digest, bool, error) { return t.find(toOther, d) }

// add records both names of a blob.
func (t *Table) add(other, own cas.Digest) error {
	if own == cas.Empty {
		return nil
	}
	return errors.Join(link(t.path(toOwn, other), own), link(t.path(toOther, own), other))
}

func link(path string, to cas.Digest) error {
	err := os.Symlink(to.String(), path)
	if errors.Is(err, fs.ErrNotExist) {
		if err = os.MkdirAll(filepath.Dir(path), 0o755); err == nil {
			err = os.Symlink(to.String(), path)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("recording a blob's other name: %w", err)
	}
	return nil
}

// Sweep removes names from before a time whose blobs are gone, and what a crash left. has must not
// count as a use of a blob, or none would ever go.
func (t *Table) Sweep(ctx context.Context, before time.Time, has func(cas.Digest) bool) error {
	return filepath.WalkDir(t.dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // nobody has used BLAKE3 yet, or another coordinator sweeps too
		}
		if err != nil || e.IsDir() {
			return errors.Join(err, ctx.Err())
		}
		info, err := e.Info()
		if err != nil || !info.ModTime().Before(before) {
			return ignoreGone(err)
		}
		if e.Type()&fs.ModeSymlink != 0 {
			own, err := ownOf(path)
			if err != nil || has(own) {
				return ignoreGone(err)
			}
		}
		return ignoreGone(os.Remove(path))
	})
}

// ownOf returns the SHA-256 name that a link stands for: its target, or its own name.
func ownOf(path string) (cas.Digest, error) {
	target, err := os.Readlink(path)
	if err != nil {
		return cas.Digest{}, err
	}
	d, err := cas.ParseDigest(target)
	if err == nil && filepath.Base(filepath.Dir(filepath.Dir(path))) == toOther {
		d, err = cas.NewDigest(filepath.Base(path), d.Size)
	}
	return d, err
}

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
