package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"gavel/cas/remote"
	"gavel/internal/base/dataformat"
	"gavel/internal/node/backup"
	"gavel/internal/node/diskbudget"
	"gavel/internal/store/kv"
)

// backupBatchRows is how many cache entries a backup writes at once.
const backupBatchRows = 1024

// engines returns the directory for temporary copies of the engine, the store's key-value database. The
// directory is on the same disk as the engine, so a copy can use hard links.
func (w *backupWriter) engines() string { return filepath.Join(w.stores.dir, diskbudget.BackupDir) }

// saveActions makes a temporary copy of the action cache. Cache entries refer
// to builds, so this copy must be taken before the farm state is copied.
func (w *backupWriter) saveActions(ctx context.Context) error {
	return w.withDB("actions", func(saved *kv.DB) error { return copyActions(ctx, w.stores.here.db, saved) })
}

// withDB opens the database `name` in the directory w.engines(), passes the database to `use`,
// and then closes it.
func (w *backupWriter) withDB(name string, use func(*kv.DB) error) error {
	db, err := kv.Open(filepath.Join(w.engines(), name), kv.Options{Log: w.log})
	if err != nil {
		return err
	}
	return errors.Join(use(db), db.Close())
}

// addStore adds the store, except for uploads and image pulls that are still in progress.
func (w *backupWriter) addStore(ctx context.Context) error {
	if remote.Is(w.config.Store) {
		w.head.Service = w.config.Store
	}
	if err := errors.Join(w.migrateNewData(ctx, w.stores), w.stores.mirror.CopyAll(ctx)); err != nil { // first fetch the data that only other coordinators have so far
		w.head.Lacks = err.Error()
	}
	if err := w.copyEngine(ctx); err != nil {
		return fmt.Errorf("copying the store's engine: %w", err)
	}
	if err := w.CopyTree(dataformat.Engine(backup.Store)+"/", filepath.Join(w.engines(), "all"), nil); err != nil {
		return err
	}
	if err := os.RemoveAll(w.engines()); err != nil { // its links hold tables that the engine has replaced since
		return err
	}
	return w.CopyTree(backup.Store, w.stores.dir, func(name string) bool {
		return name == dataformat.Engine("") || name == asideName || name == "images/pulls" || path.Base(name) == "incoming"
	})
}

// copyEngine copies the store's database as it is now, for a backup. In that copy it replaces the action cache with the
// older state of the cache that saveActions saved. So the cache refers to no build that is missing from the backup's
// farm state.
func (w *backupWriter) copyEngine(ctx context.Context) error {
	db := w.stores.here.db
	if err := db.CopyTo(filepath.Join(w.engines(), "all")); err != nil {
		return err
	}
	if damage := db.Damage(); damage != nil { // the copy links its tables without reading them
		return fmt.Errorf("%w. Take the backup at another coordinator, and keep the earlier backups", damage)
	}
	return w.withDB("all", func(all *kv.DB) error {
		if err := eachAction(ctx, all, all, func(b *kv.Batch, key, _ []byte) { b.Delete(kv.Actions, key) }); err != nil {
			return err
		}
		return w.withDB("actions", func(saved *kv.DB) error { return copyActions(ctx, saved, all) })
	})
}

func copyActions(ctx context.Context, from, to *kv.DB) error {
	return eachAction(ctx, from, to, func(b *kv.Batch, key, value []byte) { b.Set(kv.Actions, key, value) })
}

// eachAction calls change for each action cache entry in the source engine, and
// writes the resulting batches to the target engine.
func eachAction(ctx context.Context, from, to *kv.DB, change func(b *kv.Batch, key, value []byte)) error {
	b := new(kv.Batch)
	err := from.Scan(ctx, kv.Actions, nil, func(key, value []byte) (err error) {
		change(b, key, value)
		if b.Len() >= backupBatchRows {
			err, b = to.Write(b), new(kv.Batch)
		}
		return err
	})
	if err != nil {
		return err
	}
	return to.Write(b)
}
