package kv

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestDeadRowsAreReclaimedWhenItPaysOrIsNeeded(t *testing.T) {
	const rows, size = 100, 50 << 10
	dir, fs := t.TempDir(), vfs.NewMem()
	db, left := open(t, dir, fs), rows
	fillWith(t, db, rows, size)
	must(t, db.Reclaim(t.Context()))
	remove := func(n int) {
		var b Batch
		for ; n > 0; n-- {
			left--
			b.DeleteSized(Blobs, []byte(name(left)), size)
		}
		must(t, db.Write(&b))
	}
	reclaim := func(when string, needed, want bool) {
		t.Helper()
		must(t, db.ReclaimDead(t.Context(), needed))
		if tables := db.sizeOf(".sst"); (tables < int64(left*size+size/2)) != want {
			t.Errorf("%s: %d rows take %d bytes", when, left, tables)
		}
	}
	remove(1)
	reclaim("one row of 100", true, false)
	remove(4)
	reclaim("a twentieth", false, false)
	reclaim("a twentieth that is needed", true, true)
	remove(20)
	reclaim("a fifth", false, true)
	remove(1)
	must(t, db.Close())
	db = open(t, dir, fs)
	reclaim("what an earlier process has deleted", true, true)
}
