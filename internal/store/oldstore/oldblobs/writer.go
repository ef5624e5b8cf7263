// Package oldblobs reads the packs of data format 9, and writes the small blobs of earlier formats to an engine. It
// leaves out a blob that is gone or damaged. It never replaces a later use by an earlier one.
package oldblobs

import (
	"errors"
	"io/fs"
	"log/slog"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/internal/store/smallblobs"
)

// batchBytes is about how much of small blobs is written with one sync.
const batchBytes = 1 << 20

// Writer writes small blobs in batches.
type Writer struct {
	Rows *smallblobs.Store
	Log  *slog.Logger

	blobs []cas.Content
	used  []time.Time
	bytes int
}

// Add queues a blob for writing. reading is the error from reading the blob in the old store. A missing or damaged blob
// is skipped, because the old store would not have served it either.
func (w *Writer) Add(d cas.Digest, content []byte, used time.Time, reading error) error {
	switch {
	case errors.Is(reading, fs.ErrNotExist):
		return nil
	case reading != nil && !errors.Is(reading, syscall.EIO):
		return reading
	case cas.Of(content) != d:
		w.Log.Warn("a blob of the old store is damaged, so it must be uploaded again", "blob", d.String())
		return nil
	}
	w.blobs, w.used = append(w.blobs, cas.Content{Digest: d, Data: content}), append(w.used, used)
	if w.bytes += len(content) + len(d.Hash); w.bytes < batchBytes {
		return nil
	}
	return w.Flush()
}

// Flush returns when all blobs are on the disk.
func (w *Writer) Flush() error {
	err := w.Rows.Restore(w.blobs, w.used)
	w.blobs, w.used, w.bytes = nil, nil, 0
	return err
}
