package oldstore

import "gavel/internal/kv"

// batchBytes is about how much is written with one sync.
const batchBytes = 1 << 20

// writer writes rows in batches.
type writer struct {
	db    *kv.DB
	batch kv.Batch
	bytes int
}

func (w *writer) set(t kv.Table, key, value []byte) error {
	w.batch.Set(t, key, value)
	if w.bytes += len(key) + len(value); w.bytes < batchBytes {
		return nil
	}
	return w.flush()
}

func (w *writer) flush() error {
	err := w.db.Write(&w.batch)
	w.batch, w.bytes = kv.Batch{}, 0
	return err
}
