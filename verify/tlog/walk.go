package tlog

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// Fault is a place where a copy of a log contradicts itself or its checkpoint.
type Fault struct {
	Path  string // of the wrong file, or CheckpointPath
	Index uint64 // of the first entry concerned
	Field string
	Want  string // what the rest of the log demands
	Got   string
}

// Walk reads every entry of a log in order, and compares every tile with the entries, and both
// with the root. It keeps one tile of each level in memory. If a tile and an entry bundle differ,
// only the root shows which one is wrong, so faults are returned at the end, by Finish.
type Walk struct {
	from  Source
	size  uint64
	edge  edge // of the entries read
	tiles edge // the same, computed from the hashes in the lowest tiles
	// contradictions lists the tiles of leaf hashes (level 0) that do not match the entries in the corresponding entry
	// bundle.
	contradictions []contradiction
	faults         []Fault
	marks          map[uint64][32]byte // roots at the sizes that the caller asked for
}

type contradiction struct {
	tile    tile
	bundle  string
	index   uint64 // of the first entry that differs
	entries [32]byte
	tiles   [32]byte
}

// NewWalk returns a Walk that starts at the beginning of a log with `size` entries. Each value in `marks` is an earlier
// size of the log. The walk records the root hash at these sizes, for RootAt.
func NewWalk(from Source, size uint64, marks ...uint64) *Walk {
	w := &Walk{from: Grown(from), size: size, marks: map[uint64][32]byte{}}
	for _, m := range marks {
		w.marks[m] = [32]byte{}
	}
	w.mark()
	return w
}

// Position is the state of a Walk between two entry bundles. ResumeWalk continues from it.
type Position struct {
	Size   uint64       // entries read, a multiple of 256
	Hashes [][][32]byte // the incomplete tile of each level
}

// Position returns the walk's current position. ok is false within the last, partial bundle, and after the walk has
// seen a possible fault.
func (w *Walk) Position() (p Position, ok bool) {
	if w.edge.size%tileWidth != 0 || len(w.contradictions)+len(w.faults) > 0 {
		return Position{}, false
	}
	return Position{w.edge.size, slices.Clone(w.edge.hashes)}, true
}

// ResumeWalk is like NewWalk, but continues from the saved position p. The argument `size` is the log's current number
// of entries. The entries before p are not read again. The hashes that p has for them are checked against the log's
// root at the end.
func ResumeWalk(from Source, size uint64, p Position, marks ...uint64) (*Walk, error) {
	w := NewWalk(from, size, marks...)
	if p.Size > size || p.Size%tileWidth != 0 || len(p.Hashes) != levels(p.Size) {
		return nil, fmt.Errorf("resuming at entry %d of %d: %w: the saved position is not valid for this log", p.Size, size, ErrMalformed)
	}
	for level, hashes := range p.Hashes {
		if lastTile(level, p.Size).width != len(hashes) {
			return nil, fmt.Errorf("resuming at entry %d: %w: the saved position has %d hashes at tile level %d, want %d", p.Size, ErrMalformed, len(hashes), level, lastTile(level, p.Size).width)
		}
	}
	w.edge = edge{size: p.Size, hashes: slices.Clone(p.Hashes)}
	w.tiles = edge{size: p.Size, hashes: slices.Clone(p.Hashes)}
	w.mark()
	return w, nil
}

// RootAt returns the root hash that the log had when it had `size` entries. ok is true only if that size was requested
// (as a mark) when the walk began, and the walk has read that far.
func (w *Walk) RootAt(size uint64) (root [32]byte, ok bool) {
	root, ok = w.marks[size]
	return root, ok && size <= w.edge.size && root != [32]byte{}
}

func (w *Walk) mark() {
	if _, wanted := w.marks[w.edge.size]; wanted {
		w.marks[w.edge.size] = w.edge.root()
	}
}

// Next returns the entries of the next bundle, at most 256, and the index of the first entry. After the last bundle it
// returns io.EOF. An entry that cannot be read is nil, and is recorded as a fault. Any other error comes from the
// source or the context.
func (w *Walk) Next(ctx context.Context) (first uint64, entries [][]byte, err error) {
	first = w.edge.size
	if first >= w.size {
		return first, nil, io.EOF
	}
	t := tile{entriesLevel, first >> tileHeight, widthAt(0, first>>tileHeight, w.size)}
	content, lacks, err := w.read(ctx, t)
	if err != nil {
		return first, nil, err
	}
	if lacks == "" {
		entries, err = splitBundle(content, t.width)
	}
	if entries == nil {
		w.fault(t.path(), first, "entry bundle", fmt.Sprintf("%d entries", t.width), describeBadFile(lacks, content, err))
		entries = make([][]byte, t.width)
	}
	return first, entries, w.extend(ctx, first, entries)
}

// describeBadFile says why a file cannot be used.
func describeBadFile(lacks string, content []byte, err error) string {
	if lacks != "" {
		return lacks
	}
	return fmt.Sprintf("%d bytes: %v", len(content), err)
}

// extend adds one bundle of entries to the tree that the walk computes, and checks the stored tiles that are now
// complete. The argument `first` is the index of entries[0]. If an entry could not be read, its hash is taken from the
// stored tile.
func (w *Walk) extend(ctx context.Context, first uint64, entries [][]byte) error {
	lowest := tile{0, first >> tileHeight, len(entries)}
	content, lacks, err := w.read(ctx, lowest)
	if err != nil {
		return err
	}
	hashes, err := splitTile(content, lowest.width)
	if err != nil {
		w.fault(lowest.path(), first, "tile", fmt.Sprintf("%d hashes", lowest.width), describeBadFile(lacks, content, err))
		hashes = nil
	}
	var full, above []stored
	differs := false
	for i, entry := range entries {
		hash := LeafHash(entry)
		if entry == nil && hashes != nil {
			hash = hashes[i]
		}
		claimed := hash
		if hashes != nil {
			claimed = hashes[i]
		}
		if claimed != hash && !differs {
			differs = true
			bundle := tile{entriesLevel, lowest.n, lowest.width}
			w.contradictions = append(w.contradictions, contradiction{lowest, bundle.path(), first + uint64(i), hash, claimed})
		}
		w.edge.size++
		w.tiles.size++
		full = w.edge.push(0, hash, full)
		above = w.tiles.push(0, claimed, above)
		w.mark()
	}
	for i := range full {
		if i > 0 { // the lowest is compared above
			if err := w.compare(ctx, full[i], above[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare checks a stored tile above level 0 against two expected contents. The argument `entries` is the tile as
// computed from the log's entries, and `tiles` is the tile as computed from the stored level-0 tiles. It records a
// fault if the stored tile matches neither.
func (w *Walk) compare(ctx context.Context, entries, tiles stored) error {
	t, err := parseTilePath(entries.path)
	if err != nil {
		return err
	}
	content, lacks, err := w.read(ctx, t)
	if err != nil || bytes.Equal(content, entries.content) || bytes.Equal(content, tiles.content) {
		return err
	}
	field, want, got := "tile", fmt.Sprintf("%d bytes", len(entries.content)), describeBadFile(lacks, content, errors.New("it has a different length"))
	index := t.n << tileHeight << t.unit()
	if len(content) == len(entries.content) {
		for i := 0; i < len(content); i += hashBytes {
			if !bytes.Equal(content[i:i+hashBytes], entries.content[i:i+hashBytes]) {
				field, index = fmt.Sprintf("hash %d", i/hashBytes), index+uint64(i/hashBytes)<<t.unit()
				want, got = hex.EncodeToString(entries.content[i:i+hashBytes]), hex.EncodeToString(content[i:i+hashBytes])
				break
			}
		}
	}
	w.fault(entries.path, index, field, want, got)
	return nil
}

// read returns the content of a tile or bundle, or says why there is none.
func (w *Walk) read(ctx context.Context, t tile) (content []byte, lacks string, err error) {
	content, err = w.from.Read(ctx, t.path(), t.limit())
	if lacks = Lacking(err, t.limit()); lacks != "" {
		return nil, lacks, nil
	}
	return content, "", err
}

// Grown reads from a log that may have grown since its checkpoint was read. If a partial tile or bundle is missing, it
// returns the matching prefix of the full one.
func Grown(from Source) Source { return grown{from} }

type grown struct{ Source }

func (g grown) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	content, err := g.Source.Read(ctx, path, limit)
	t, unknown := parseTilePath(path)
	if !errors.Is(err, fs.ErrNotExist) || unknown != nil || t.width == tileWidth {
		return content, err
	}
	full := tile{t.level, t.n, tileWidth}
	whole, missing := g.Source.Read(ctx, full.path(), full.limit())
	if missing != nil {
		return nil, err
	}
	part, malformed := t.cut(whole, tileWidth)
	if malformed != nil {
		return nil, err
	}
	return part, nil
}

// cut returns the content of t, given the content of a wider version of the same tile or bundle with `width` hashes or
// entries.
func (t tile) cut(wider []byte, width int) ([]byte, error) {
	if t.level != entriesLevel {
		return wider[:min(len(wider), t.width*hashBytes)], nil
	}
	entries, err := splitBundle(wider, width)
	if err != nil {
		return nil, err
	}
	n := 0
	for _, entry := range entries[:t.width] {
		n += 2 + len(entry)
	}
	return wider[:n], nil
}

func (w *Walk) fault(path string, index uint64, field, want, got string) {
	w.faults = append(w.faults, Fault{path, index, field, want, got})
}

// Finish compares the tiles at the right edge and the root. Call it after Next has returned
// io.EOF. It returns all faults.
func (w *Walk) Finish(ctx context.Context, root [32]byte) ([]Fault, error) {
	for level := 1; level < len(w.edge.hashes); level++ {
		t := lastTile(level, w.size)
		if t.width == 0 {
			continue
		}
		entries, tiles := stored{t.path(), joinTile(w.edge.hashes[level])}, stored{t.path(), joinTile(w.tiles.hashes[level])}
		if err := w.compare(ctx, entries, tiles); err != nil {
			return nil, err
		}
	}
	byEntries, byTiles := w.edge.root(), w.tiles.root()
	for _, c := range w.contradictions {
		if byEntries != root && byTiles == root {
			w.fault(c.bundle, c.index, "entry", hex.EncodeToString(c.tiles[:]), hex.EncodeToString(c.entries[:]))
			continue
		}
		w.fault(c.tile.path(), c.index, fmt.Sprintf("hash %d", c.index%tileWidth), hex.EncodeToString(c.entries[:]), hex.EncodeToString(c.tiles[:]))
	}
	if byEntries != root && byTiles != root {
		w.fault(CheckpointPath, w.size, "root", hex.EncodeToString(byEntries[:]), hex.EncodeToString(root[:]))
	}
	return w.faults, nil
}

// Leftover checks a file that the log's writer leaves behind and that readers do not need. Call it after Finish. known
// is false if path is not such a file.
//
// A partial tile or bundle must be a prefix of the wider one (tlog-tiles, "Partial Tiles"). Partial versions of a tile
// that is already reported as wrong are skipped. The file with the sealed size must match the checkpoint. A path with a
// trailing slash is an empty directory, and is known only if it is the directory for unfinished files or for deleted
// partial tiles.
func (w *Walk) Leftover(ctx context.Context, path string) (faults []Fault, known bool, err error) {
	before := len(w.faults)
	if path == sealedPath {
		err = w.compareSealed(ctx)
		return w.faults[before:], true, err
	}
	if dir, empty := strings.CutSuffix(path, "/"); empty {
		t, err := parseTilePath(strings.TrimSuffix(dir, ".p"))
		return nil, dir == incoming || strings.HasSuffix(dir, ".p") && err == nil && widthAt(t.level, t.n, w.size) == tileWidth, nil
	}
	t, err := parseTilePath(path)
	wider := tile{t.level, t.n, widthAt(t.level, t.n, w.size)}
	if err != nil || t.width >= wider.width {
		return nil, false, nil
	}
	if slices.ContainsFunc(w.faults, func(f Fault) bool { return f.Path == wider.path() }) {
		return nil, true, nil
	}
	whole, _, err := w.read(ctx, wider)
	if err != nil {
		return nil, true, err
	}
	want, err := t.cut(whole, wider.width)
	if err != nil {
		return nil, true, fmt.Errorf("reading %s again: %w", wider.path(), err)
	}
	if t.level == entriesLevel {
		err = w.compareBundle(ctx, t, want)
	} else {
		err = w.compare(ctx, stored{path, want}, stored{path, want})
	}
	return w.faults[before:], true, err
}

// compareBundle compares a partial bundle with the first part of the wider one.
func (w *Walk) compareBundle(ctx context.Context, t tile, want []byte) error {
	content, lacks, err := w.read(ctx, t)
	if err != nil || bytes.Equal(content, want) {
		return err
	}
	first := t.n << tileHeight
	entries, malformed := splitBundle(content, t.width)
	if malformed != nil {
		w.fault(t.path(), first, "entry bundle", fmt.Sprintf("%d entries", t.width), describeBadFile(lacks, content, malformed))
		return nil
	}
	good, err := splitBundle(want, t.width)
	if err != nil {
		return err
	}
	for i := range good {
		if a, b := LeafHash(good[i]), LeafHash(entries[i]); a != b {
			w.fault(t.path(), first+uint64(i), "entry", hex.EncodeToString(a[:]), hex.EncodeToString(b[:]))
			return nil
		}
	}
	return nil
}

// compareSealed checks the file in which the log's writer records the size and root hash of its durable entries. It
// reports a fault unless both values match the entries that the walk has read.
func (w *Walk) compareSealed(ctx context.Context) error {
	content, err := w.from.Read(ctx, sealedPath, MaxNoteBytes)
	lacks := Lacking(err, MaxNoteBytes)
	if err != nil && lacks == "" {
		return err
	}
	want := Checkpoint{Origin: sealedOrigin, Size: w.size, Root: w.edge.root()}
	if string(content) == want.text() {
		return nil
	}
	got := describeBadFile(lacks, content, errors.New("it does not have the sealed size and root"))
	if c, err := parseSaved(content, sealedOrigin); err == nil {
		got = fmt.Sprintf("%d leaves, root %x", c.Size, c.Root)
	}
	w.fault(sealedPath, w.size, "checkpoint", fmt.Sprintf("%d leaves, root %x", want.Size, want.Root), got)
	return nil
}

// Paths returns the paths of all tiles and entry bundles in a log with the given number of entries.
func Paths(size uint64) (paths []string) {
	for level := entriesLevel; level < max(1, levels(size)); level++ {
		of := max(level, 0)
		for n := uint64(0); widthAt(of, n, size) > 0; n++ {
			paths = append(paths, tile{level, n, widthAt(of, n, size)}.path())
		}
	}
	return paths
}
