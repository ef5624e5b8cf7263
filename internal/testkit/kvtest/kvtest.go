// Package kvtest opens the engine of a store for a test. The engine never syncs. It is closed when the test ends.
package kvtest

import (
	"testing"

	"gavel/internal/store/kv"
)

// Open returns an empty engine. In a bubble of synctest, call it inside the bubble.
func Open(t testing.TB) *kv.DB {
	t.Helper()
	db, err := kv.Open(t.TempDir(), kv.Options{Cache: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}
