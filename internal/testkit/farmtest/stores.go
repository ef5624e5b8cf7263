package farmtest

import (
	"errors"
	"path/filepath"

	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/store/kv"
)

// Stores returns the directory of each coordinator's store.
func (f *Farm) Stores() []string {
	f.T.Helper()
	stores, err := filepath.Glob(filepath.Join(dataformat.Stores(farmdir.Dir(f.Dir).Store()), "*"))
	if err != nil || len(stores) == 0 {
		f.T.Fatalf("the farm in %s has no store (%v)", f.Dir, err)
	}
	return stores
}

// BlobFiles returns the files of large blobs in all stores. kind is as for dataformat.Files, and hash may be a pattern.
func (f *Farm) BlobFiles(kind, hash string) (files []string) {
	for _, store := range f.Stores() {
		found, _ := filepath.Glob(filepath.Join(dataformat.Files(store, kind), "blobs", "*", hash)) // Stores has checked the pattern
		files = append(files, found...)
	}
	return files
}

// InEngines opens the engine of each store of a stopped farm.
func (f *Farm) InEngines(use func(store string, db *kv.DB) error) {
	f.T.Helper()
	for _, store := range f.Stores() {
		db, err := kv.Open(dataformat.Engine(store), kv.Options{})
		if err == nil {
			err = errors.Join(use(store, db), db.Close())
		}
		if err != nil {
			f.T.Fatal(err)
		}
	}
}
