package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/durable"
	"gavel/internal/store/oldstore/oldjournal"
)

// Journal makes small files below a root directory survive a power cut, by syncing each file. It also restores files
// from the write-ahead files that an earlier release left. Gavel itself uses OpenIn instead.
type Journal struct {
	root string
	log  *slog.Logger
}

// File is a small file that a Journal makes durable.
type File struct {
	Path    string
	Content []byte
}

// OpenJournal opens a journal of the files below root. Call Restore before any of them is read.
func OpenJournal(root string, log *slog.Logger) (*Journal, error) {
	root, err := filepath.Abs(root)
	if err == nil {
		err = SyncDir(root)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the store's journal: %w", err)
	}
	return &Journal{root: root, log: log}, nil
}

// Of returns j itself and ignores its argument, because one Journal serves every directory below its root. j may be
// nil.
func (j *Journal) Of(string) *Journal { return j }

// Close does nothing, because each Write is complete.
func (j *Journal) Close() error { return nil }

// Write calls place, which must create the files, and makes them durable. Their paths are absolute and below the root.
func (j *Journal) Write(files []File, place func() error) error {
	paths := map[string]bool{}
	for _, f := range files {
		if inner, ok := strings.CutPrefix(f.Path, j.root+"/"); !ok || !filepath.IsLocal(inner) {
			return fmt.Errorf("%s is not below the journal's directory %s", f.Path, j.root)
		}
		for p := f.Path; len(p) >= len(j.root); p = filepath.Dir(p) {
			paths[p] = true
		}
	}
	err := place()
	for p := range paths {
		if err == nil {
			err = ignoreAbsent(SyncDir(p)) // it syncs a file as well
		}
	}
	return err
}

// Restore rewrites the files that dead processes recorded in their write-ahead files, because a power cut may have lost
// them. A failure, such as a full disk, is logged, and the next call tries again.
func (j *Journal) Restore() {
	err := oldjournal.Replay(j.root, func(r oldjournal.Record) error {
		path := filepath.Join(j.root, r.Path)
		return j.Write([]File{{Path: path}}, func() error {
			return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), durable.File{Mode: 0o444}.Write(path, r.Content))
		})
	})
	if err != nil {
		j.log.Error("files of the store's journal are not restored yet", "dir", j.root, "error", err)
	}
}
