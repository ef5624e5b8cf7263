package tlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
)

// FileError says that a file of a log does not match the log's checkpoint: it is missing, changed,
// or of another log. Index is the first entry concerned.
type FileError struct {
	Path  string
	Index uint64
	Err   error
}

func (e *FileError) Error() string {
	return fmt.Sprintf("%s (from entry %d): %v", e.Path, e.Index, e.Err)
}
func (e *FileError) Unwrap() error { return e.Err }

// ErrRoot says that hashes or entries do not lead to the checkpoint's root.
var ErrRoot = errors.New("does not lead to the root of the checkpoint")

// ErrRewritten means that a log does not extend an earlier checkpoint, so it has two histories. Keep both checkpoints
// as proof.
var ErrRewritten = errors.New("log was rewritten")

// Leaf is one entry of a log.
type Leaf struct {
	Index uint64
	Entry []byte
}

// Reader reads parts of a log, and verifies everything that it returns against a checkpoint's root. It reads only the
// files that it needs. To read a whole log and find every wrong file, use Walk. A Reader is not safe for concurrent
// use.
type Reader struct {
	from  Source
	at    Checkpoint
	edge  [][][32]byte // last tile of each level, checked against the root
	cache []cached     // the full tile of each level that was read last
}

type cached struct {
	n      uint64
	hashes [][32]byte
}

// NewReader returns a reader of the log under a checkpoint, which must be checked already
// (Trust.Open). It reads and checks the last tile of each level. An error of type *FileError names
// the wrong file.
func NewReader(ctx context.Context, from Source, at Checkpoint) (*Reader, error) {
	if at.Size > maxSize {
		return nil, fmt.Errorf("reading log %s: %w: the checkpoint's size %d exceeds the limit of %d", at.Origin, ErrMalformed, at.Size, uint64(maxSize))
	}
	r := &Reader{from: from, at: at, edge: make([][][32]byte, levels(at.Size)), cache: make([]cached, levels(at.Size))}
	for level := range r.edge {
		t := lastTile(level, at.Size)
		if t.width == 0 {
			continue
		}
		var err error
		if r.edge[level], err = r.readTile(ctx, t); err != nil {
			return nil, fmt.Errorf("reading log %s: %w", at.Origin, err)
		}
	}
	if root := (edge{hashes: r.edge}).root(); root != at.Root {
		// The root depends on all of them, so it is unknown which one was changed.
		return nil, fmt.Errorf("reading log %s: %w", at.Origin, &FileError{r.edgePaths(), 0, fmt.Errorf("%w: the computed root is %x, want %x", ErrRoot, root, at.Root)})
	}
	return r, nil
}

// edgePaths lists the tiles from which the root is computed, for an error.
func (r *Reader) edgePaths() string {
	names := ""
	for level := range r.edge {
		if t := lastTile(level, r.at.Size); t.width > 0 {
			names += " " + t.path()
		}
	}
	if names == "" {
		return CheckpointPath
	}
	return names[1:]
}

// fileError turns an error into a FileError, unless the context has ended.
func fileError(ctx context.Context, t tile, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return &FileError{t.path(), t.n << tileHeight << t.unit(), err}
}

// readFile reads the file of a tile or bundle. If a partial one is missing, it reads the full one,
// because the log may delete partial tiles once the full one exists (tlog-tiles, "Partial Tiles").
func (r *Reader) readFile(ctx context.Context, t tile) (content []byte, whole bool, err error) {
	content, err = r.from.Read(ctx, t.path(), t.limit())
	if err == nil || !errors.Is(err, fs.ErrNotExist) || t.width == tileWidth {
		return content, false, err
	}
	full := tile{t.level, t.n, tileWidth}
	if content, fullErr := r.from.Read(ctx, full.path(), full.limit()); fullErr == nil {
		return content, true, nil
	}
	return nil, false, err
}

// readTile reads the hashes of a tile, unchecked.
func (r *Reader) readTile(ctx context.Context, t tile) ([][32]byte, error) {
	return readSplit(ctx, r, t, splitTile)
}

// readBundle reads the entries of a bundle, unchecked.
func (r *Reader) readBundle(ctx context.Context, t tile) ([][]byte, error) {
	return readSplit(ctx, r, t, splitBundle)
}

// readSplit reads the part of a file that belongs to the tile. If a partial tile is missing, it
// uses the full one.
func readSplit[T any](ctx context.Context, r *Reader, t tile, split func(content []byte, width int) ([]T, error)) ([]T, error) {
	content, whole, err := r.readFile(ctx, t)
	if err != nil {
		return nil, fileError(ctx, t, err)
	}
	width := t.width
	if whole {
		width = tileWidth
	}
	parts, err := split(content, width)
	if err != nil {
		return nil, fileError(ctx, t, err)
	}
	return parts[:t.width], nil
}

// hashes returns a tile's hashes, checked up to the root.
func (r *Reader) hashes(ctx context.Context, level int, n uint64) ([][32]byte, error) {
	if t := lastTile(level, r.at.Size); t.n == n {
		return r.edge[level], nil
	}
	if c := r.cache[level]; c.hashes != nil && c.n == n {
		return c.hashes, nil
	}
	t := tile{level, n, tileWidth}
	hashes, err := r.readTile(ctx, t)
	if err != nil {
		return nil, err
	}
	want, err := r.tileRoot(ctx, level, n)
	if err != nil {
		return nil, err
	}
	if root := perfectRoot(hashes); root != want {
		return nil, fileError(ctx, t, fmt.Errorf("%w: the parent tile has the hash %x, but this tile hashes to %x", ErrRoot, want, root))
	}
	r.cache[level] = cached{n, hashes}
	return hashes, nil
}

// tileRoot returns the root hash of a full tile, as recorded in the tile above it.
func (r *Reader) tileRoot(ctx context.Context, level int, n uint64) ([32]byte, error) {
	above, err := r.hashes(ctx, level+1, n/tileWidth)
	if err != nil {
		return [32]byte{}, err
	}
	return above[n%tileWidth], nil
}

func (r *Reader) nodes(ctx context.Context) nodes {
	return tiledNodes(func(level int, n uint64) ([][32]byte, error) { return r.hashes(ctx, level, n) })
}

// RootAt returns the root hash that the log had when it had `size` entries.
func (r *Reader) RootAt(ctx context.Context, size uint64) ([32]byte, error) {
	if size > r.at.Size {
		return [32]byte{}, fmt.Errorf("computing the root of %d entries: the checkpoint has only %d", size, r.at.Size)
	}
	return r.nodes(ctx).rootAt(size)
}

// Extends checks that the log begins with the entries of an earlier checkpoint. If it does, a
// reader of the earlier log can continue at earlier.Size. If not, the error wraps ErrRewritten.
func (r *Reader) Extends(ctx context.Context, earlier Checkpoint) error {
	if earlier.Size > r.at.Size {
		return fmt.Errorf("log %s: %w: an earlier checkpoint has %d entries, but this one has only %d", r.at.Origin, ErrRewritten, earlier.Size, r.at.Size)
	}
	root, err := r.RootAt(ctx, earlier.Size)
	if err != nil {
		return err
	}
	if root != earlier.Root {
		return fmt.Errorf("log %s: %w: its first %d entries had root %x in an earlier checkpoint, but now have %x", r.at.Origin, ErrRewritten, earlier.Size, earlier.Root, root)
	}
	return nil
}

// Inclusion proves that the entry at index is in the checkpoint's tree.
func (r *Reader) Inclusion(ctx context.Context, index uint64) ([][32]byte, error) {
	return r.nodes(ctx).inclusion(index, r.at.Size)
}

// Consistency returns a proof that the log at the reader's checkpoint extends an earlier version of the log. The
// argument `old` is the number of entries in that version.
func (r *Reader) Consistency(ctx context.Context, old uint64) ([][32]byte, error) {
	return r.nodes(ctx).consistency(old, r.at.Size)
}

// Entry returns the entry at an index.
func (r *Reader) Entry(ctx context.Context, index uint64) ([]byte, error) {
	if index >= r.at.Size {
		return nil, fmt.Errorf("reading entry %d: the checkpoint has only %d entries", index, r.at.Size)
	}
	t := r.bundle(index / tileWidth)
	entries, err := r.readBundle(ctx, t)
	if err != nil {
		return nil, err
	}
	if err := r.checkBundle(ctx, t, entries); err != nil {
		return nil, err
	}
	return entries[index%tileWidth], nil
}

func (r *Reader) bundle(n uint64) tile {
	return tile{entriesLevel, n, widthAt(entriesLevel, n, r.at.Size)}
}

// checkBundle compares entries with the tree. For a full bundle one hash, two levels up, is
// enough. Only if it differs are the leaf hashes read, to find the wrong entry.
func (r *Reader) checkBundle(ctx context.Context, t tile, entries [][]byte) error {
	got := make([][32]byte, len(entries))
	for i, entry := range entries {
		got[i] = LeafHash(entry)
	}
	if t.width == tileWidth {
		want, err := r.tileRoot(ctx, 0, t.n)
		if err != nil {
			return err
		}
		if perfectRoot(got) == want {
			return nil
		}
	}
	want, err := r.hashes(ctx, 0, t.n)
	if err != nil {
		return err
	}
	for i := range got {
		if got[i] != want[i] {
			return &FileError{t.path(), t.n<<tileHeight + uint64(i), fmt.Errorf("%w: entry %d has leaf hash %x, but the log has %x", ErrRoot, t.n<<tileHeight+uint64(i), got[i], want[i])}
		}
	}
	return nil
}

// readAhead is how many bundles are read in advance, so that the delays of a network do not add
// up.
const readAhead = 4

// Entries yields the entries whose indexes are in the range [from, to). Each entry is checked before it is yielded. The
// sequence ends at the first error, which has the type *FileError if a file is wrong.
func (r *Reader) Entries(ctx context.Context, from, to uint64) iter.Seq2[Leaf, error] {
	return func(yield func(Leaf, error) bool) {
		if from > to || to > r.at.Size {
			yield(Leaf{}, fmt.Errorf("reading entries %d to %d: the checkpoint has only %d entries", from, to, r.at.Size))
			return
		}
		for t, entries := range r.bundles(ctx, from, to) {
			if entries.err == nil {
				entries.err = r.checkBundle(ctx, t, entries.of)
			}
			if entries.err != nil {
				yield(Leaf{}, entries.err)
				return
			}
			for i, entry := range entries.of {
				index := t.n<<tileHeight + uint64(i)
				if index >= from && index < to && !yield(Leaf{index, entry}, nil) {
					return
				}
			}
		}
	}
}

type bundled struct {
	of  [][]byte
	err error
}

// bundles yields the entry bundles that contain the entries in the range [from, to). It reads some bundles ahead.
func (r *Reader) bundles(ctx context.Context, from, to uint64) iter.Seq2[tile, bundled] {
	return func(yield func(tile, bundled) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var reading []chan bundled
		next := from / tileWidth
		for n := next; n*tileWidth < to; n++ {
			for ; next*tileWidth < to && next < n+readAhead; next++ {
				done, t := make(chan bundled, 1), r.bundle(next)
				go func() {
					entries, err := r.readBundle(ctx, t)
					done <- bundled{entries, err}
				}()
				reading = append(reading, done)
			}
			entries := <-reading[0]
			reading = reading[1:]
			if !yield(r.bundle(n), entries) {
				return
			}
		}
	}
}
