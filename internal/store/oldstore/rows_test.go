package oldstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/powercut"
)

// oldRows is an old store, and the content and time of each row that must be moved, by table and key.
type oldRows struct {
	oldBlobs
	rows map[kv.Table]map[string]string
}

func contentAndTime(r rows.Row) string { return fmt.Sprintf("%x at %d", r.Content, r.Time.UnixMilli()) }

func (o *oldRows) expect(table kv.Table, r rows.Row) {
	if o.rows[table] == nil {
		o.rows[table] = map[string]string{}
	}
	o.rows[table][string(r.Key)] = contentAndTime(r)
}

// newOldRows makes a store with a row in every kind of place. Its list of grants takes more than one batch.
func newOldRows(t *testing.T) *oldRows {
	o, account := &oldRows{oldBlobs{t: t, dir: t.TempDir()}, map[kv.Table]map[string]string{}}, [32]byte{1}
	grantPath := func(d cas.Digest) string { return fmt.Sprintf("accounts/%x/%s-%d", account, d.Hash, d.Size) }
	a, b := o.blob(1).Digest, o.blob(1).Digest
	o.expect(kv.Grants, rows.Row{Key: rows.GrantKey(account, a), Time: o.write(grantPath(a), nil)})
	o.expect(kv.Grants, rows.Row{Key: rows.GrantKey(account, b), Time: o.write("journal/A.1", journalRecord(grantPath(b), nil))})
	var list []byte
	for i := range 4200 {
		d, made, le := cas.Of(fmt.Append(nil, i)), time.Unix(1e9+int64(i), 0), binary.LittleEndian
		sum := d.Sum()
		record := append(le.AppendUint64(le.AppendUint64(sum[:], uint64(d.Size)), uint64(made.UnixNano())), make([]byte, 12)...)
		list = le.AppendUint32(append(list, record...), crc32.Checksum(record, crc32.MakeTable(crc32.Castagnoli)))
		o.expect(kv.Grants, rows.Row{Key: rows.GrantKey(account, d), Time: made})
	}
	o.write(fmt.Sprintf("packs/grants/%x", account), list)

	for function, by := range map[string]rows.Function{"blake3": rows.Blake3, "sha256": rows.SHA256} {
		link := filepath.Join(o.dir, "names", function, a.Hash[:2], a.Hash)
		sure(t, errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(b.String(), link)))
		info, err := os.Lstat(link)
		sure(t, err)
		o.expect(kv.Names, by.Name(a, b, info.ModTime()))
	}
	for _, f := range []struct {
		table    kv.Table
		form     rows.Form
		dir, key string
	}{
		{kv.Actions, rows.ActionKeys, "actions/" + a.Hash[:2], a.Hash},
		{kv.Actions, rows.ActionKeys, "actions/" + a.Hash[:2], a.Hash + "-" + b.Hash},
		{kv.Assets, rows.AssetKeys, "assets", a.Hash + "/3e/" + b.Hash},
		{kv.JobHits, rows.HitKeys, "jobs", "ca/" + a.Hash + "." + b.Hash[:16]},
	} {
		key, _ := f.form.Parse(f.key)
		content := o.blob(100).Data
		o.expect(f.table, rows.Row{Key: key, Content: content, Time: o.write(f.dir+"/"+f.key, content)})
	}
	return o
}

// lacking returns how many rows an engine lacks. Each that it has must be right.
func (o *oldRows) lacking(when string, db *kv.DB) (n int) {
	o.t.Helper()
	for table, want := range o.rows {
		n += len(want)
		sure(o.t, rows.New(db, table).Scan(o.t.Context(), nil, func(r rows.Row) error {
			n--
			if contentAndTime(r) != want[string(r.Key)] {
				return fmt.Errorf("%s: row %x of table %d is %s, want %s", when, r.Key, table, contentAndTime(r), want[string(r.Key)])
			}
			return nil
		}))
	}
	return n
}

// After a cut, the next start moves again. If Move had returned, the old files may be gone.
func TestAPowerCutAtEveryWriteOfTheMoveLosesNoRow(t *testing.T) {
	o, dir, engine := newOldRows(t), t.TempDir(), powercut.New(1)
	to := openTarget(t, dir, engine)
	all, first := o.lacking("at first", to.DB), len(engine.Cuts())
	sure(t, Move(t.Context(), o.dir, to))
	engine.Confirm()
	cuts, partial := engine.Cuts()[first:], 0
	sure(t, to.DB.Close())
	for at, cut := range cuts {
		when, to := fmt.Sprint("cut ", at), openTarget(t, dir, cut.FS)
		if n := o.lacking(when, to.DB); 0 < n && n < all {
			partial++
		}
		if cut.Confirmed == 0 {
			sure(t, Move(t.Context(), o.dir, to))
		}
		if n := o.lacking(when, to.DB); n > 0 {
			t.Fatalf("%s: %d of %d rows are lost", when, n, all)
		}
		sure(t, to.DB.Close())
	}
	t.Log(len(cuts), "cuts,", partial, "with a part of the rows")
	if partial == 0 {
		t.Error("no cut fell between two rows")
	}
}
