// Package oldshared owns the old store of coordinators that shared one directory, from the upgrade of the first to that of
// the last. It writes only what every release reads, and syncs nothing. Each item is durable in a new store too.
package oldshared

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

// Directories of a store whose files have kept their form.
const logs, images = "logs", "images"

// LinkFiles gives the store in own the logs of builds and the registry of images that it lacks. The files
// are hard links where that is possible. It may be cut and run again.
func LinkFiles(dir, own string) error {
	changed := map[string]bool{}
	for _, below := range []string{logs, images + "/records", images + "/names", images + "/allowed"} {
		err := fs.WalkDir(os.DirFS(dir), below, func(name string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") && !has(own, name) {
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

// has reports whether a store has a file, or has removed that file of its registry.
func has(store, name string) bool {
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

// Remove removes the old store. Call it when every coordinator that shared it has moved. If it is cut,
// oldstore.Present stays true.
func Remove(dir string) error {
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
