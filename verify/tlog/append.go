package tlog

import (
	"bytes"
	"fmt"
	"slices"
)

// Append adds a batch of entries durably: when it returns, either all entries are on the disk, or
// none is in the log. first is the index of the first entry. After an ErrReopen the result is
// unknown until the log is opened again; then AppendAt can repeat the batch safely.
func (l *Log) Append(entries [][]byte) (first uint64, err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	first = l.edge.size
	if err := l.append(entries, nil); err != nil {
		return 0, fmt.Errorf("appending %d entries at index %d: %w", len(entries), first, err)
	}
	return first, nil
}

// AppendAt adds a batch of entries at a given position: entries[0] gets the index in the argument `first`. That index
// must not be beyond the end of the log. If the log already has some of these positions, their entries must be equal,
// and only the rest is appended.
func (l *Log) AppendAt(first uint64, entries [][]byte) error {
	return l.AppendWithFiles(first, entries, nil)
}

// AppendWithFiles writes the files like PutFiles, and then appends the entries like AppendAt. With a journal, both need
// only one sync together.
func (l *Log) AppendWithFiles(first uint64, entries [][]byte, files []File) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	size := l.edge.size
	if first > size {
		return fmt.Errorf("appending %d entries at index %d: the log has only %d entries; append the missing entries first", len(entries), first, size)
	}
	there := int(min(size-first, uint64(len(entries))))
	if err := l.compare(first, entries[:there]); err != nil {
		return fmt.Errorf("appending %d entries at index %d: %w", len(entries), first, err)
	}
	beside, err := l.toWrite(files)
	if err != nil {
		return err
	}
	if err := l.append(entries[there:], beside); err != nil {
		return fmt.Errorf("appending %d entries at index %d: %w", len(entries)-there, size, err)
	}
	return nil
}

// compare returns an error if the given entries differ from the log's sealed entries, starting at index first.
func (l *Log) compare(first uint64, entries [][]byte) error {
	var sealed [][]byte
	for i, entry := range entries {
		index := first + uint64(i)
		if sealed == nil || index%tileWidth == 0 {
			var err error
			if sealed, err = l.bundle(l.edge, index/tileWidth); err != nil {
				return err
			}
		}
		if old := sealed[index%tileWidth]; !bytes.Equal(old, entry) {
			return fmt.Errorf("entry %d already exists with different content (stored hash %x, new hash %x)", index, LeafHash(old), LeafHash(entry))
		}
	}
	return nil
}

func (l *Log) append(entries [][]byte, beside []stored) error {
	if l.broken != nil {
		return l.broken
	}
	if err := checkBatch(entries, l.edge.size); err != nil {
		return err
	}
	if len(entries) == 0 {
		return l.dir.write(beside)
	}
	next, tiles := l.edge.extend(entries)
	root := next.root()
	sealed := Checkpoint{Origin: sealedOrigin, Size: next.size, Root: root}
	// A crash before the last group leaves tiles beyond the sealed size. Handler does not serve them,
	// and opening the log removes them. It cannot damage a sealed tile, because no sealed tile's
	// file is written: a partial tile of another width has another name, and full tiles are
	// complete. A crash during the last group leaves either the old size or the new one.
	if err := l.dir.writeInOrder(beside, tiles, []stored{{sealedPath, []byte(sealed.text())}}); err != nil {
		return l.markBroken(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.edge, l.root = next, root
	return nil
}

// markBroken stops all further writes after a write has failed. After a failed fsync the kernel may treat unwritten pages
// as written, so the files must be read again to learn what is on the disk.
func (l *Log) markBroken(err error) error {
	l.broken = fmt.Errorf("%w: an earlier write failed: %w", ErrReopen, err)
	return l.broken
}

func checkBatch(entries [][]byte, size uint64) error {
	if len(entries) > MaxBatchEntries {
		return fmt.Errorf("the batch has %d entries, but the limit is %d; split the batch", len(entries), MaxBatchEntries)
	}
	if size+uint64(len(entries)) > maxSize {
		return fmt.Errorf("the batch would exceed the log's limit of %d entries", uint64(maxSize))
	}
	total := 0
	for i, entry := range entries {
		if len(entry) > MaxEntryBytes {
			return fmt.Errorf("entry %d of the batch has %d bytes, but the 16-bit length field in a tlog-tiles entry bundle allows only %d: store the data in a file beside the log, and put the file's digest in the entry",
				i, len(entry), MaxEntryBytes)
		}
		total += len(entry)
	}
	if total > MaxBatchBytes {
		return fmt.Errorf("the batch has %d bytes, but the limit is %d; split the batch", total, MaxBatchBytes)
	}
	return nil
}

// extend returns the edge after adding entries, and the files to write: every tile that became
// full, and the partial ones at the edge.
func (e edge) extend(entries [][]byte) (edge, []stored) {
	next := edge{size: e.size, hashes: make([][][32]byte, len(e.hashes)), bundle: slices.Clone(e.bundle)}
	for level, hashes := range e.hashes {
		next.hashes[level] = slices.Clone(hashes)
	}
	var files []stored
	for _, entry := range entries {
		next.bundle = appendEntry(next.bundle, entry)
		next.size++
		if next.size%tileWidth == 0 {
			full := tile{entriesLevel, next.size/tileWidth - 1, tileWidth}
			files = append(files, stored{full.path(), next.bundle})
			next.bundle = nil
		}
		files = next.push(0, LeafHash(entry), files)
	}
	if t := lastTile(entriesLevel, next.size); t.width > 0 {
		files = append(files, stored{t.path(), next.bundle})
	}
	for level, hashes := range next.hashes {
		// The tile of a level that did not grow is written already.
		t := lastTile(level, next.size)
		if t.width > 0 && t != lastTile(level, e.size) {
			files = append(files, stored{t.path(), joinTile(hashes)})
		}
	}
	return next, files
}

// push adds one hash to a level. If that fills a tile, the tile's root is added to the level
// above.
func (e *edge) push(level int, hash [32]byte, files []stored) []stored {
	if level == len(e.hashes) {
		e.hashes = append(e.hashes, nil)
	}
	e.hashes[level] = append(e.hashes[level], hash)
	if len(e.hashes[level]) < tileWidth {
		return files
	}
	full := tile{level, e.size>>tile{level: level}.unit()>>tileHeight - 1, tileWidth}
	files = append(files, stored{full.path(), joinTile(e.hashes[level])})
	root := perfectRoot(e.hashes[level])
	e.hashes[level] = nil
	return e.push(level+1, root, files)
}
