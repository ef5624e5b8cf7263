// Package oldstore migrates a store's directory from earlier data formats to the key-value engine. The migration never
// changes the old directory, and never replaces a blob's last use with an earlier one. It may be interrupted at any
// point, and then resumes where it stopped. Only Remove deletes the old files.
package oldstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"gavel/cas/disk"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/migrationprogress"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/oldstore/oldrows"
)

// Target is the new store. Its directories must differ from those of the old one.
type Target struct {
	DB                  *kv.DB
	Blobs, Kept, Layers *disk.Store // over kv.Blobs, kv.KeptBlobs and kv.ImageLayers
	Log                 *slog.Logger
	// Progress, if not nil, is called with the number of files migrated so far and the path of the next one.
	Progress func(files int, path string)

	every int // in place of placeEvery, unless it is 0
}

// placeEvery is the number of files that are migrated between two saves of the progress. Each save needs a sync.
const placeEvery = 4096

// part is one category of data in an old store, which is migrated as a unit.
type part struct {
	name string   // its key in kv.Marks
	dirs []string // what it reads, and Remove removes
	move func(ctx context.Context, from *source, to Target) error
}

var parts = []part{
	{"blobs", []string{"blobs"}, func(ctx context.Context, from *source, to Target) error {
		return moveFiles(ctx, from, "blobs", to, to.Blobs, kv.Blobs)
	}},
	{"packs", []string{oldblobs.PacksDir}, movePacks},
	{"kept", []string{"kept"}, func(ctx context.Context, from *source, to Target) error {
		return moveFiles(ctx, from, "kept", to, to.Kept, kv.KeptBlobs)
	}},
	{"layers", []string{"images/blobs"}, func(ctx context.Context, from *source, to Target) error {
		return moveFiles(ctx, from, "images/blobs", to, to.Layers, kv.ImageLayers)
	}},
	{"rows", oldrows.Dirs(), func(ctx context.Context, from *source, to Target) error {
		for name, f := range from.journal {
			if err := oldrows.File(to.DB, name, f.modified); err != nil {
				return err
			}
		}
		return oldrows.Move(ctx, from.dir, to.DB, from.walks)
	}},
}

// oldDirs returns the directories of an old store. The journal is the last one, because it overrides the others.
func oldDirs() (dirs []string) {
	for _, p := range parts {
		dirs = append(dirs, p.dirs...)
	}
	return append(dirs, journalDir)
}

// Present reports whether a directory has files of an old store. It also returns true if it cannot tell.
func Present(dir string) bool {
	return slices.ContainsFunc(oldDirs(), func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return !errors.Is(err, os.ErrNotExist)
	})
}

// Move migrates the old store in dir to the new store `to`. It skips each category of data that was migrated before.
// When it returns nil, all data is safely on the disk.
func Move(ctx context.Context, dir string, to Target) error { return move(ctx, dir, to, false) }

// MoveAgain is like Move, but also repeats the categories of data that were migrated before. Call it if a process of an
// earlier release has written to dir since then.
func MoveAgain(ctx context.Context, dir string, to Target) error { return move(ctx, dir, to, true) }

func move(ctx context.Context, dir string, to Target, again bool) error {
	if !Present(dir) {
		return nil
	}
	var from *source
	files := 0
	walks := &migrationprogress.Walks{DB: to.DB, Every: cmp.Or(to.every, placeEvery), Fresh: again, Tell: func(path string) {
		if to.Progress != nil {
			to.Progress(files, path)
		}
		files++
	}}
	for _, p := range parts {
		_, done, err := to.DB.Get(kv.Marks, []byte(p.name))
		if err == nil && done && !again {
			continue
		}
		if err == nil && from == nil {
			to.Log.Info("moving the store to its new format", "dir", dir)
			from, err = openSource(dir, walks)
		}
		if err == nil {
			err = p.move(ctx, from, to)
		}
		if err == nil {
			var mark kv.Batch
			mark.Set(kv.Marks, []byte(p.name), nil)
			err = to.DB.Write(&mark)
		}
		if err != nil {
			return fmt.Errorf("moving the %s of the store %s to the new format (the old files are unchanged): %w", p.name, dir, err)
		}
	}
	return nil
}

// Remove removes the files of the old store in dir. Call it when every store that needs them has moved.
func Remove(dir string) error {
	for _, name := range oldDirs() {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("removing the old files of the store %s: %w", dir, err)
		}
	}
	_ = os.Remove(filepath.Join(dir, filepath.Dir(oldblobs.PacksDir))) // unless it has more
	return nil
}
