package kv

import (
	"fmt"
	"sync"
	"testing"
)

// Each DB has locks of its own, as another process would. One that never pauses must not keep the others out.
func TestProcessesTakeTurnsAtASharedEngine(t *testing.T) {
	dir := t.TempDir()
	var dbs [3]*DB
	for i := range dbs {
		db, err := Open(dir, Options{Shared: true})
		must(t, err)
		t.Cleanup(func() { must(t, db.Close()) })
		dbs[i] = db
	}
	var all sync.WaitGroup
	for i, db := range dbs {
		all.Go(func() {
			err := db.Note(one(fmt.Sprint(i), nil))
			for other := 0; other < len(dbs) && err == nil; {
				var there bool
				if _, there, err = db.Get(Blobs, fmt.Append(nil, other)); there {
					other++
				}
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}
