package tlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"gavel/internal/base/machinefault"
)

// ErrReopen means that a write failed during Append or Publish, so the state of the files on the disk is unknown. Call
// Reopen to read that state, and then repeat the batch with AppendAt.
var ErrReopen = errors.New("log must be opened again")

// ErrDamaged means that a log's directory does not contain the entries that were sealed (durably appended). Restore the
// directory from a copy, or derive it again.
var ErrDamaged = errors.New("log directory is damaged")

// sealedPath is the file with the size and root of the sealed entries. It is written last: a batch
// is in the log as soon as this file includes it. It is not served.
const (
	sealedPath   = "sealed"
	sealedOrigin = "gavel-log-sealed/v1"
)

// Log appends entries to a transparency log, whose directory has the layout in which it is served. Only one process may
// open a directory at a time. Within that process, a Log is safe for concurrent use.
type Log struct {
	writing sync.Mutex // held during a write, until it is on the disk
	dir     *directory // guarded by writing, but for its paths
	broken  error      // set by a failed write; guarded by writing

	// Readers do not wait for writes: they take a copy of these fields, which stays valid, because
	// full tiles never change.
	mu        sync.RWMutex
	published Checkpoint // zero if there is none; guarded by mu, written with writing held
	edge      edge       // likewise
	root      [32]byte   // of edge; likewise
}

// edge is the right edge of a Merkle tree: the hashes in the last, incomplete tile of every level, and the last entry
// bundle. Copies of an edge share memory, so the hashes and the bundle must be cloned before anything is appended.
type edge struct {
	size   uint64
	hashes [][][32]byte // by level; fewer than tileWidth each
	bundle []byte
}

// OpenLog opens the log in a directory, or starts one there. It recovers from a crash at any
// point: it replays the journal, removes entries that were not sealed, and checks that the sealed
// ones have their root.
func OpenLog(dir string) (*Log, error) { return openLog(dir, osFiles{}) }

func openLog(root string, files filesystem) (*Log, error) {
	dir, err := openDirectory(root, files)
	if err != nil {
		return nil, fmt.Errorf("opening log: %w", err)
	}
	if err := dir.replay(); err != nil {
		return nil, fmt.Errorf("opening log in %s: %w", root, err)
	}
	l := &Log{dir: dir}
	sealed, err := l.readSealed()
	if err != nil {
		return nil, fmt.Errorf("opening log in %s: %w", root, err)
	}
	if err := l.load(sealed); err != nil {
		return nil, fmt.Errorf("opening log in %s: %w", root, err)
	}
	if err := l.loadPublished(); err != nil {
		return nil, fmt.Errorf("opening log in %s: %w", root, err)
	}
	if err := l.discardUnsealed(); err != nil {
		return nil, fmt.Errorf("opening log in %s: %w", root, err)
	}
	return l, nil
}

// Reopen reads the log again from its directory, as OpenLog does, after an ErrReopen. Then the log
// can be appended to again. Nobody else may open the directory in the meantime.
func (l *Log) Reopen() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.dir.journal != nil {
		if err := l.dir.flush(); err != nil {
			return fmt.Errorf("opening log in %s: %w", l.dir.root, err)
		}
	}
	fresh, err := openLog(l.dir.root, l.dir.fs)
	if err != nil {
		return err
	}
	l.dir.durable, l.broken = fresh.dir.durable, nil
	l.mu.Lock()
	defer l.mu.Unlock()
	l.published, l.edge, l.root = fresh.published, fresh.edge, fresh.root
	return nil
}

func (l *Log) readSealed() (Checkpoint, error) {
	content, err := os.ReadFile(l.dir.at(sealedPath))
	if errors.Is(err, fs.ErrNotExist) {
		// A checkpoint is published only after the first batch was sealed.
		if _, err := os.Lstat(l.dir.at(CheckpointPath)); err == nil {
			return Checkpoint{}, fmt.Errorf("%w: it has a checkpoint, but the file %q is missing; cannot append to a copy that was made for readers", ErrDamaged, sealedPath)
		}
		return Checkpoint{Root: foldRoot(nil)}, nil
	}
	if err != nil {
		return Checkpoint{}, err
	}
	c, err := parseSaved(content, sealedOrigin)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("%w: cannot read the sealed size and root from %q: %w", ErrDamaged, sealedPath, err)
	}
	return c, nil
}

// load reads the last, incomplete tile of each level of the log's Merkle tree, and the last bundle of entries. The
// tiles must produce the root of the given checkpoint, and the entries must match their hashes. Earlier tiles and
// entries are checked only when they are read.
func (l *Log) load(sealed Checkpoint) error {
	e := edge{size: sealed.Size, hashes: make([][][32]byte, levels(sealed.Size))}
	for level := range e.hashes {
		t := lastTile(level, e.size)
		if t.width == 0 {
			continue
		}
		content, err := os.ReadFile(l.dir.at(t.path()))
		if err != nil {
			return unreadTile(err)
		}
		if e.hashes[level], err = splitTile(content, t.width); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrDamaged, t.path(), err)
		}
	}
	if root := e.root(); root != sealed.Root {
		return fmt.Errorf("%w: the last tiles of its %d entries have root %x, but the sealed root is %x", ErrDamaged, e.size, root, sealed.Root)
	}
	if t := lastTile(entriesLevel, e.size); t.width > 0 {
		content, err := os.ReadFile(l.dir.at(t.path()))
		if err != nil {
			return unreadTile(err)
		}
		entries, err := splitBundle(content, t.width)
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrDamaged, t.path(), err)
		}
		for i, entry := range entries {
			if LeafHash(entry) != e.hashes[0][i] {
				return fmt.Errorf("%w: entry %d in %s is not the one that was sealed", ErrDamaged, t.n<<tileHeight+uint64(i), t.path())
			}
		}
		e.bundle = content
	}
	l.edge, l.root = e, sealed.Root
	return nil
}

// unreadTile returns the error for a tile that cannot be read. That is damage, unless the machine is at fault.
func unreadTile(err error) error {
	if machinefault.Is(err) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// lastTile returns the last, incomplete tile of a level, when the log has `size` entries. The tile's width is 0 if all
// tiles of the level are full.
func lastTile(level int, size uint64) tile {
	unit := tile{level: level}.unit()
	return tile{level, size >> unit >> tileHeight, int(size >> unit % tileWidth)}
}

// root returns the root of the whole tree.
func (e edge) root() [32]byte {
	var subtrees [][32]byte
	for _, hashes := range slices.Backward(e.hashes) {
		subtrees = append(subtrees, perfectParts(hashes)...)
	}
	return foldRoot(subtrees)
}

func (l *Log) loadPublished() error {
	content, err := os.ReadFile(l.dir.at(CheckpointPath))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c, err := ReadUnverified(content)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if c.Size > l.edge.size {
		return fmt.Errorf("%w: %d entries are published, but only %d are sealed", ErrDamaged, c.Size, l.edge.size)
	}
	root, err := l.RootAt(c.Size)
	if err == nil && root != c.Root {
		err = fmt.Errorf("%w: the published checkpoint of %d entries has root %x, but the log has root %x", ErrDamaged, c.Size, c.Root, root)
	}
	if err != nil {
		return err
	}
	l.published = c
	return nil
}

// discardUnsealed removes tiles that a crash left beyond the sealed size. Later batches would not
// always overwrite them, because their tiles may have other widths.
func (l *Log) discardUnsealed() error {
	for level := entriesLevel; level < levels(l.edge.size+MaxBatchEntries); level++ {
		last := lastTile(level, l.edge.size)
		// How many tiles one batch can have added.
		reach := uint64(MaxBatchEntries)>>tile{level: level}.unit()>>tileHeight + 1
		for thousand := last.n / 1000; thousand <= (last.n+reach)/1000; thousand++ {
			if err := l.discardIn(path.Dir(tile{level, thousand * 1000, tileWidth}.path()), last); err != nil {
				return err
			}
		}
	}
	return nil
}

// discardIn removes the tiles after last, full and partial, from a directory of up to a thousand
// tiles.
func (l *Log) discardIn(dir string, last tile) error {
	names, err := l.list(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		full, partial := strings.CutSuffix(dir+"/"+name, ".p")
		t, err := parseTilePath(full)
		if err != nil || t.n < last.n {
			continue // a subdirectory, or a sealed tile
		}
		if !partial {
			if err := l.dir.fs.Remove(l.dir.at(full)); err != nil {
				return err
			}
			continue
		}
		widths, err := l.list(dir + "/" + name)
		if err != nil {
			return err
		}
		for _, width := range widths {
			p := full + ".p/" + width
			if t, err := parseTilePath(p); err == nil && t.n == last.n && t.width <= last.width {
				continue
			}
			if err := l.dir.fs.Remove(l.dir.at(p)); err != nil {
				return err
			}
		}
	}
	return nil
}

// list returns the names in a directory, or none if it does not exist.
func (l *Log) list(dir string) ([]string, error) {
	entries, err := os.ReadDir(l.dir.at(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, nil
}

// sealed returns a consistent snapshot of the Merkle tree over the entries that are durably written: the tree's right
// edge and its root hash.
func (l *Log) sealed() (e edge, root [32]byte) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.edge, l.root
}

// Size returns the number of sealed entries, which are the entries that have been durably appended.
func (l *Log) Size() uint64 {
	size, _ := l.Sealed()
	return size
}

// Root returns the root of the sealed entries.
func (l *Log) Root() [32]byte {
	_, root := l.Sealed()
	return root
}

// Sealed returns size and root of the sealed entries at one moment.
func (l *Log) Sealed() (size uint64, root [32]byte) {
	e, root := l.sealed()
	return e.size, root
}

// Published returns the checkpoint that readers see. It is zero if no checkpoint has been published yet.
func (l *Log) Published() Checkpoint {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.published
}

// RootAt returns the root hash that the log had when it had `size` entries.
func (l *Log) RootAt(size uint64) ([32]byte, error) {
	e, _ := l.sealed()
	if size > e.size {
		return [32]byte{}, fmt.Errorf("computing the root of %d entries: the log has only %d", size, e.size)
	}
	return l.nodes(e).rootAt(size)
}

// Inclusion returns a proof that the entry with this index was in the log when the log had `size` entries.
// VerifyInclusion checks the proof.
func (l *Log) Inclusion(index, size uint64) ([][32]byte, error) {
	e, _ := l.sealed()
	if size > e.size {
		return nil, fmt.Errorf("proving entry %d in a tree of size %d: the log has only %d entries", index, size, e.size)
	}
	return l.nodes(e).inclusion(index, size)
}

// Consistency returns a proof that the log only grew between two of its sizes. The arguments `old` and `size` are the
// earlier and the later number of entries. VerifyConsistency checks the proof.
func (l *Log) Consistency(old, size uint64) ([][32]byte, error) {
	e, _ := l.sealed()
	if size > e.size {
		return nil, fmt.Errorf("proving that tree size %d extends size %d: the log has only %d entries", size, old, e.size)
	}
	return l.nodes(e).consistency(old, size)
}

// nodes reads hashes from the full tiles on the disk and from the edge.
func (l *Log) nodes(e edge) nodes {
	return tiledNodes(func(level int, n uint64) ([][32]byte, error) {
		if t := lastTile(level, e.size); t.n == n {
			return e.hashes[level], nil
		}
		t := tile{level, n, tileWidth}
		content, err := os.ReadFile(l.dir.at(t.path()))
		if err != nil {
			return nil, unreadTile(err)
		}
		hashes, err := splitTile(content, tileWidth)
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, t.path(), err)
		}
		return hashes, nil
	})
}

// tiledNodes computes hashes of subtrees from tiles. read returns the hashes of a tile.
func tiledNodes(read func(level int, n uint64) ([][32]byte, error)) nodes {
	return func(level uint, index uint64) ([32]byte, error) {
		within := level % tileHeight
		first := index << within // of the hashes below the node, in its tile's level
		hashes, err := read(int(level/tileHeight), first/tileWidth)
		if err != nil {
			return [32]byte{}, err
		}
		from, to := first%tileWidth, first%tileWidth+1<<within
		if uint64(len(hashes)) < to {
			return [32]byte{}, fmt.Errorf("%w: tile %d of level %d has %d hashes, want %d", ErrDamaged, first/tileWidth, level/tileHeight, len(hashes), to)
		}
		return perfectRoot(hashes[from:to]), nil
	}
}

// Entry returns the entry at an index.
func (l *Log) Entry(index uint64) ([]byte, error) {
	entries, err := l.EntriesFrom(index)
	if err != nil {
		return nil, err
	}
	return bytes.Clone(entries[0]), nil
}

// EntriesFrom returns the entry at an index and the later ones of its bundle. The caller must not change them.
func (l *Log) EntriesFrom(index uint64) ([][]byte, error) {
	e, _ := l.sealed()
	if index >= e.size {
		return nil, fmt.Errorf("reading entry %d: the log has only %d entries", index, e.size)
	}
	entries, err := l.bundle(e, index/tileWidth)
	if err != nil {
		return nil, fmt.Errorf("reading entry %d: %w", index, err)
	}
	return entries[index%tileWidth:], nil
}

// bundle returns the entries of a bundle. The caller must not change them.
func (l *Log) bundle(e edge, n uint64) ([][]byte, error) {
	content, t := e.bundle, lastTile(entriesLevel, e.size)
	if n != t.n {
		t = tile{entriesLevel, n, tileWidth}
		var err error
		if content, err = os.ReadFile(l.dir.at(t.path())); err != nil {
			return nil, unreadTile(err)
		}
	}
	entries, err := splitBundle(content, t.width)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, t.path(), err)
	}
	return entries, nil
}
