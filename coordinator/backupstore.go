package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"

	"gavel/cas/remote"
	"gavel/internal/backup"
	"gavel/internal/format"
	"gavel/internal/kv"
)

// backupBatchRows is how many cache entries a backup writes at once.
const backupBatchRows = 1024

// engines is the directory for copies of the engine. It is on the engine's disk, so a copy may consist of hard links.
func (w *backupWriter) engines() string { return filepath.Join(w.stores.dir, ".backup") }

// saveActions sets the action cache aside. Its entries name builds, so they must be older than the farm state.
func (w *backupWriter) saveActions(ctx context.Context) error {
	return w.with("actions", func(saved *kv.DB) error { return copyActions(ctx, w.stores.here.db, saved) })
}

// with opens an engine below engines.
func (w *backupWriter) with(name string, use func(*kv.DB) error) error {
	db, err := kv.Open(filepath.Join(w.engines(), name), kv.Options{Log: w.log})
	if err != nil {
		return err
	}
	return errors.Join(use(db), db.Close())
}

// addStore adds the store, but for what is on its way into it.
func (w *backupWriter) addStore(ctx context.Context) error {
	if remote.Is(w.config.Store) {
		w.head.Service = w.config.Store
	}
	if err := errors.Join(w.moveAgain(ctx, w.stores), w.stores.mirror.CopyAll(ctx)); err != nil { // a write may have reached the others alone
		w.head.Lacks = err.Error()
	}
	if err := w.copyEngine(ctx); err != nil {
		return fmt.Errorf("copying the store's engine: %w", err)
	}
	if err := w.CopyTree(format.Engine(backup.Store)+"/", filepath.Join(w.engines(), "all"), nil); err != nil {
		return err
	}
	return w.CopyTree(backup.Store, w.stores.dir, func(name string) bool {
		return name == format.Engine("") || name == "images/pulls" || path.Base(name) == "incoming"
	})
}

// copyEngine copies the engine as it is now, with the action cache of saveActions.
func (w *backupWriter) copyEngine(ctx context.Context) error {
	if err := w.stores.here.db.CopyTo(filepath.Join(w.engines(), "all")); err != nil {
		return err
	}
	return w.with("all", func(all *kv.DB) error {
		if err := eachAction(ctx, all, all, func(b *kv.Batch, key, _ []byte) { b.Delete(kv.Actions, key) }); err != nil {
			return err
		}
		return w.with("actions", func(saved *kv.DB) error { return copyActions(ctx, saved, all) })
	})
}

func copyActions(ctx context.Context, from, to *kv.DB) error {
	return eachAction(ctx, from, to, func(b *kv.Batch, key, value []byte) { b.Set(kv.Actions, key, value) })
}

// eachAction makes a change in one engine for each cache entry of another.
func eachAction(ctx context.Context, from, to *kv.DB, change func(b *kv.Batch, key, value []byte)) error {
	b := new(kv.Batch)
	err := from.Scan(ctx, kv.Actions, nil, func(key, value []byte) (err error) {
		if change(b, key, value); b.Len() >= backupBatchRows {
			err, b = to.Write(b), new(kv.Batch)
		}
		return err
	})
	if err != nil {
		return err
	}
	return to.Write(b)
}
