package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"gavel/internal/base/dataformat"
	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/internal/base/shortid"
	"gavel/internal/store/oldstore"
)

// OwnedDirectory is a store on this machine's disk, or a directory that has the stores of several coordinators.
type OwnedDirectory struct {
	Path string
	Farm [32]byte
	// Used is true if the farm has run before. It may then mark a directory that an earlier release has filled.
	Used bool
}

// Check returns an error if the farm must not use the directory. It writes nothing, and the directory need not exist.
func (d OwnedDirectory) Check() error {
	_, err := d.inspect()
	return err
}

// inspect is Check, and also reports whether the directory has the farm's mark.
func (d OwnedDirectory) inspect() (marked bool, err error) {
	// Another coordinator of this farm may be starting. It writes the mark before any blob, so the mark is read last.
	filled := d.hasStore()
	m, err := d.readMark()
	switch {
	case errors.Is(err, errDamaged) && d.Used: // the mark is written again
		return false, nil
	case err != nil:
		return false, fmt.Errorf("reading the owner of the store %s: %w", d.Path, err)
	case m != nil && m.Farm != idText(d.Farm) && d.Used: // a mark with a changed digit is valid too
		return false, fmt.Errorf(`%w: %s belongs to the farm %s. If both farms have used it, it has files of both: copy it without %s, and name the copy in "store" of this coordinator's configuration. If no other farm has ever used it, that file is damaged: delete the file`,
			ErrRefused, d.Path, shortid.OfHex(m.Farm), MarkName)
	case m != nil && m.Farm != idText(d.Farm):
		return false, refuseMarked(d.Path, "directory", m)
	case m == nil && filled && !d.Used:
		return false, refuseFilled(d.Path, "directory")
	}
	return m != nil, nil
}

// hasStore reports whether a coordinator of any release has stored something in the directory.
func (d OwnedDirectory) hasStore() bool {
	if info, err := os.Stat(d.Path); err != nil || !info.IsDir() {
		return false
	}
	stores := []string{d.Path}
	entries, _ := os.ReadDir(dataformat.Stores(d.Path)) // only a shared directory has it
	for _, e := range entries {
		stores = append(stores, filepath.Join(dataformat.Stores(d.Path), e.Name()))
	}
	return oldstore.Present(d.Path) || slices.ContainsFunc(stores, func(store string) bool {
		_, err := os.Stat(dataformat.Engine(store))
		return err == nil
	})
}

// readMark returns nil if the directory has no mark.
func (d OwnedDirectory) readMark() (*mark, error) {
	f, err := os.Open(filepath.Join(d.Path, MarkName))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxMarkBytes))
	if err != nil {
		return nil, err
	}
	return decodeMark(raw)
}

// Mark records the farm as the owner of the directory, which must exist. It fails as Check does. Several processes may
// call it at once, and only one farm succeeds.
func (d OwnedDirectory) Mark() error {
	dir, err := os.Open(d.Path)
	if err != nil {
		return err
	}
	defer dir.Close() // releases the lock
	if err := hostos.Lock(context.Background(), dir); err != nil {
		return fmt.Errorf("locking the store %s: %w", d.Path, err)
	}
	if marked, err := d.inspect(); marked || err != nil {
		return err
	}
	file := durable.File{Temp: "." + MarkName + "-", Mode: 0o644}
	if err := file.Write(filepath.Join(d.Path, MarkName), mark{Farm: idText(d.Farm)}.encode()); err != nil {
		return fmt.Errorf("recording the owner of the store %s: %w", d.Path, err)
	}
	return nil
}
