package tlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// ErrExists means that a file which accompanies the log already exists with different content.
var ErrExists = errors.New("file exists with different content")

// Publish replaces the checkpoint that readers see. It rejects a checkpoint that belongs to another log, is smaller
// than the published one, is larger than the sealed log, or has the wrong root. The caller must first check that enough
// signers have signed it (Trust.Open). The same checkpoint can be published again with more signatures.
func (l *Log) Publish(signed []byte) error {
	c, err := ReadUnverified(signed)
	if err != nil {
		return fmt.Errorf("publishing checkpoint: %w", err)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	switch {
	case l.broken != nil:
		return fmt.Errorf("publishing checkpoint: %w", l.broken)
	case l.published.Origin != "" && c.Origin != l.published.Origin:
		return fmt.Errorf("publishing checkpoint: it is for log %q, not %q", c.Origin, l.published.Origin)
	case c.Size < l.published.Size:
		return fmt.Errorf("publishing checkpoint of size %d: a larger checkpoint of size %d is already published", c.Size, l.published.Size)
	case c.Size > l.edge.size:
		return fmt.Errorf("publishing checkpoint of size %d: only %d entries are sealed", c.Size, l.edge.size)
	}
	root, err := l.RootAt(c.Size)
	if err != nil {
		return fmt.Errorf("publishing checkpoint of size %d: %w", c.Size, err)
	}
	if root != c.Root {
		return fmt.Errorf("publishing checkpoint of size %d: its root is %x, but the log's is %x", c.Size, c.Root, root)
	}
	if err := l.dir.write([]stored{{CheckpointPath, signed}}); err != nil {
		return fmt.Errorf("publishing checkpoint of size %d: %w", c.Size, l.markBroken(err))
	}
	before := l.published.Size
	l.mu.Lock()
	l.published = c
	l.mu.Unlock()
	l.prune(before, c.Size)
	return nil
}

// prune removes the partial tiles whose full tile is now published. Partial tiles that remain
// after a failure or crash do no harm.
func (l *Log) prune(before, size uint64) {
	for level := entriesLevel; level < levels(size); level++ {
		for n := lastTile(level, before).n; n < lastTile(level, size).n; n++ {
			dir := tile{level, n, tileWidth}.path() + ".p"
			partial, err := os.ReadDir(l.dir.at(dir))
			if err != nil {
				continue
			}
			for _, entry := range partial {
				_ = l.dir.fs.Remove(l.dir.at(dir + "/" + entry.Name()))
			}
			_ = l.dir.fs.Remove(l.dir.at(dir))
		}
	}
}

// Thin removes the partial tiles that are narrower than the partial tiles of the published log at the given size. Dir
// can still serve a removed tile, because it is a prefix of the wider tile.
func (l *Log) Thin(size uint64) {
	l.writing.Lock()
	defer l.writing.Unlock()
	size = min(size, l.published.Size)
	for level := entriesLevel; level < levels(size); level++ {
		last := lastTile(level, size)
		dir := tile{level, last.n, tileWidth}.path() + ".p"
		widths, _ := l.list(dir) // tiles that remain do no harm
		for _, width := range widths {
			if t, err := parseTilePath(dir + "/" + width); err == nil && t.width < last.width {
				_ = l.dir.fs.Remove(l.dir.at(t.path()))
			}
		}
	}
}

// File is a file of a log's directory.
type File struct {
	Path    string
	Content []byte
}

// PutFile writes one file that accompanies the log. See PutFiles.
func (l *Log) PutFile(p string, content []byte) error { return l.PutFiles([]File{{p, content}}) }

// PutFiles writes files that accompany the log: genesis, trusted_root.json, status.json, and files in transcript/,
// epoch/, manifest/ and vsa/. All files are durable when it returns. After a crash during the call, each file is either
// complete or missing. Writing many files together costs little more than writing one.
//
// If a file exists with different content, PutFiles returns ErrExists, except for the two JSON files, which may change.
// Files that are packed in bundles are not compared.
func (l *Log) PutFiles(files []File) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	missing, err := l.toWrite(files)
	if err != nil {
		return err
	}
	if err := l.dir.write(missing); err != nil {
		return fmt.Errorf("putting %d files beside the log: %w", len(missing), err)
	}
	return nil
}

// toWrite validates files that accompany the log, and returns them without duplicates. It includes files that already
// exist, because a failed earlier call may have written them without syncing their directory entry.
func (l *Log) toWrite(files []File) (all []stored, _ error) {
	seen := map[string][]byte{}
	for _, f := range files {
		if twice, ok := seen[f.Path]; ok && bytes.Equal(twice, f.Content) {
			continue
		} else if ok {
			return nil, fmt.Errorf("putting file %q twice: %w", f.Path, ErrExists)
		}
		seen[f.Path] = f.Content
		if err := l.checkFile(f); err != nil {
			return nil, fmt.Errorf("putting file %q: %w", f.Path, err)
		}
		all = append(all, stored{f.Path, f.Content})
	}
	return all, nil
}

// checkFile returns an error if the file may not be written.
func (l *Log) checkFile(f File) error {
	if !isBeside(f.Path) {
		return fmt.Errorf("%w: the only paths allowed for files beside the log are %v", ErrMalformed, companionNames)
	}
	if len(f.Content) > MaxFileBytes {
		return fmt.Errorf("the file has %d bytes, but the limit is %d", len(f.Content), MaxFileBytes)
	}
	old, err := os.ReadFile(l.dir.at(f.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !bytes.Equal(old, f.Content) && !slices.Contains(replaceable, f.Path):
		return ErrExists
	}
	return err
}
