package oldcatalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"gavel/cas/smallfile"
)

// spareRecords is the slack before a catalog file is compacted: it is rewritten once its outdated records exceed its
// live entries by this number.
const spareRecords = 4096

// Update calls decide and applies the changes that it returns. While decide runs, the in-memory copy is current and no
// other process can change the catalog. The file is created if its directory exists. A power cut may undo the changes,
// and after an error only some of them may be applied.
func (c *Catalog) Update(decide func() []Change) error { return c.update(decide, false) }

// Commit is Update, but when it returns, these changes and all earlier ones are on the disk.
func (c *Catalog) Commit(decide func() []Change) error { return c.update(decide, true) }

func (c *Catalog) update(decide func() []Change, durable bool) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("updating a blob catalog: %w", err)
		}
	}()
	f, size, err := c.lock()
	if err != nil {
		return err
	}
	defer f.Close()
	c.updating.RLock()
	defer c.updating.RUnlock()
	if err := c.Follow(); err != nil {
		return err
	}
	changes := decide()
	raw := make([]byte, 0, len(changes)*recordBytes)
	for _, change := range changes {
		raw = change.append(raw)
	}
	at := size + (recordBytes-size%recordBytes)%recordBytes // behind what a failed write has left
	if _, err := f.WriteAt(raw, at); err != nil {
		return err
	}
	if err := c.Follow(); err != nil {
		return err
	}
	c.mu.RLock()
	written, records, entries := c.file, c.read/recordBytes, int64(len(c.entries))
	c.mu.RUnlock()
	if entries == 0 {
		return errors.Join(os.Remove(c.path), c.syncName(nil), c.Follow())
	}
	if records > 2*entries+spareRecords && c.rewrite() == nil { // a full disk only leaves the long file
		return errors.Join(c.syncName(nil), c.Follow())
	}
	if !durable {
		return nil
	}
	// The others need not wait for the disk.
	if err := errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_UN), unix.Fdatasync(int(f.Fd()))); err != nil {
		return &fs.PathError{Op: "sync", Path: c.path, Err: err}
	}
	return c.syncName(written)
}

// lock locks the catalog's file, and returns it with its size.
func (c *Catalog) lock() (*os.File, int64, error) {
	for {
		f, err := smallfile.Lock(c.path, os.O_RDWR|os.O_CREATE, unix.LOCK_EX)
		if err != nil {
			return nil, 0, err
		}
		held, err := f.Stat()
		if err != nil {
			return nil, 0, errors.Join(err, f.Close())
		}
		now, err := os.Lstat(c.path)
		if err == nil && os.SameFile(held, now) {
			return f, held.Size(), nil
		}
		f.Close() // it was replaced or removed while this waited
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, 0, err
		}
	}
}

// syncName syncs the directory of the catalog's file, unless that was already done for f. The process that created the
// file may have died before it synced the directory.
func (c *Catalog) syncName(f *file) error {
	if f != nil && c.named.Load() == f {
		return nil
	}
	if err := smallfile.SyncDir(filepath.Dir(c.path)); err != nil {
		return err
	}
	c.named.Store(f)
	return nil
}

// rewrite replaces the locked file by one without outdated records.
func (c *Catalog) rewrite() error {
	all := c.All()
	raw := make([]byte, 0, len(all)*recordBytes)
	for _, change := range all {
		raw = change.append(raw)
	}
	temp := c.path + ".new"
	_ = os.Remove(temp) // a crash may have left one; if it stays, Create fails
	err := smallfile.Create(temp, 0o644, raw, unix.Fdatasync)
	if err == nil {
		err = os.Rename(temp, c.path)
	}
	if err != nil {
		_ = os.Remove(temp) // or the next rewrite does
	}
	return err
}
