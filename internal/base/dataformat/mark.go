//go:build unix

package dataformat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
)

// Mark gives each directory the mark of the current format, unless Check refuses one of them. It
// creates those that are missing. The marks are on the disk when it returns, so call it before
// anything else is written. Several processes may call it at once.
func Mark(dirs ...string) error {
	if err := Check(dirs...); err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := mark(dir); errors.Is(err, ErrRefused) {
			return err
		} else if err != nil {
			return fmt.Errorf("writing the data format (is %s writable?): %w", dir, err)
		}
	}
	return nil
}

// mark writes the current format's mark into dir. It first locks dir and reads the existing mark again, because a newer
// release may be starting at the same time.
func mark(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close() // releases the lock
	if err := hostos.Lock(context.Background(), d); err != nil {
		return err
	}
	found, err := read(dir)
	if err == nil && found != Current {
		err = write(dir)
	}
	if err != nil {
		return err
	}
	return d.Sync() // also of a mark that was there: its writer may have died before this step
}

// write replaces the mark. A crash leaves the old mark or the new one.
func write(dir string) error {
	file := durable.File{Temp: tempPrefix, Mode: 0o644, Sync: durable.SyncContent}
	return file.Write(filepath.Join(dir, Name), fmt.Appendln(nil, Current))
}
