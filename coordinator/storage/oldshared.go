package storage

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/durable"
	"gavel/internal/store/oldstore"
)

// This file migrates what is left of the old store directory that several coordinators shared.

// These are the directories of a store whose file format is the same in the old and the new layout.
const logs, images = "logs", "images"

// LinkFiles adds to the store `own` the build logs and image registry files that it lacks, from the old store in dir.
// It uses hard links where possible. It is safe to run again after an interruption.
func LinkFiles(dir, own string) error {
	changed := map[string]bool{}
	for _, below := range []string{logs, images + "/records", images + "/names", images + "/allowed"} {
		err := fs.WalkDir(os.DirFS(dir), below, func(name string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") && !hasOrRemoved(own, name) {
				for parent := name; parent != "."; {
					parent = filepath.Dir(parent)
					changed[parent] = true
				}
				err = link(filepath.Join(dir, name), filepath.Join(own, name))
			}
			return unlessAbsent(err)
		})
		if err != nil {
			return err
		}
	}
	for name := range changed {
		if err := unlessAbsent(durable.SyncDir(filepath.Join(own, name))); err != nil {
			return err
		}
	}
	return nil
}

// hasOrRemoved reports whether a store contains a file. It also returns true for a file of the image registry that the store has
// deliberately removed.
func hasOrRemoved(store, name string) bool {
	_, absent := os.Lstat(filepath.Join(store, name))
	if key, ok := strings.CutPrefix(name, images+"/"); ok && absent != nil {
		_, absent = os.Lstat(filepath.Join(store, images, "revisions", key))
	}
	if key, ok := strings.CutPrefix(name, logs+"/"); ok && absent != nil { // see service.Logs.Flat
		_, absent = os.Lstat(filepath.Join(store, logs, strings.Replace(key, "/", ".", 1)))
	}
	return absent == nil
}

func link(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if err := os.Link(from, to); err == nil || errors.Is(err, fs.ErrExist) {
		return nil
	}
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = durable.File{Temp: ".new-*", Mode: info.Mode()}.Stream(to, func(w io.Writer) error { _, err := io.Copy(w, f); return err })
	}
	if err != nil {
		return err
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime()) // the time is the last use
}

// RemoveShared deletes the old store. Call it after every coordinator that shared the store has migrated. If Remove is
// interrupted, oldstore.Present still returns true.
func RemoveShared(dir string) error {
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, logs)), os.RemoveAll(filepath.Join(dir, images))); err != nil {
		return err
	}
	return oldstore.Remove(dir)
}

func unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
