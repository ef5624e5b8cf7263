package oldrows

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/kvtest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listed(d cas.Digest, nanos int64) []byte {
	sum, le := d.Sum(), binary.LittleEndian
	r := append(le.AppendUint64(le.AppendUint64(sum[:], uint64(d.Size)), uint64(nanos)), make([]byte, 12)...)
	return le.AppendUint32(r, crc32.Checksum(r, crc32.MakeTable(crc32.Castagnoli)))
}

func TestAllFilesComeOverWithTheirTimes(t *testing.T) {
	store, db, account := t.TempDir(), kvtest.Open(t), [32]byte{1}
	then, later := time.UnixMilli(1e12), time.UnixMilli(1.5e12)
	a, b, c, removed := cas.Of([]byte("a")), cas.Of([]byte("b")), cas.Of([]byte("c")), cas.Of([]byte("d"))
	write := func(name string, content []byte, at time.Time) {
		path := filepath.Join(store, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, content, 0o600))
		check(t, os.Chtimes(path, at, at))
	}
	want := map[kv.Table][]rows.Row{}
	keyed := func(table kv.Table, form rows.Form, dir, text string) {
		key, _ := form.Parse(text)
		write(dir+text, []byte(dir), then)
		want[table] = append(want[table], rows.Row{Key: key, Content: []byte(dir), Time: then})
	}
	hits := "ca/" + a.Hash + "." + b.Hash[:16]
	keyed(kv.Actions, rows.ActionKeys, "actions/ca/", a.Hash)
	keyed(kv.Actions, rows.ActionKeys, "actions/ca/", a.Hash+"-"+b.Hash)
	keyed(kv.Assets, rows.AssetKeys, "assets/", a.Hash+"/3e/"+b.Hash)
	keyed(kv.JobHits, rows.HitKeys, "jobs/", hits)

	write(fmt.Sprintf("accounts/%x/%s-1", account, a.Hash), nil, later)
	write(fmt.Sprintf("packs/grants/%x", account), slices.Concat(
		listed(a, then.UnixNano()), listed(removed, 1), []byte(strings.Repeat("torn", 16)), listed(b, then.UnixNano()), listed(removed, 0), listed(removed, 1)[:63]), later)
	check(t, File(db, fmt.Sprintf("accounts/%x/%s-1", account, c.Hash), then))
	check(t, File(db, fmt.Sprintf("blobs/%x/%s-1", account, removed.Hash), then))
	for d, at := range map[cas.Digest]time.Time{a: later, b: then, c: then} {
		want[kv.Grants] = append(want[kv.Grants], rows.Row{Key: rows.GrantKey(account, d), Content: []byte{}, Time: at})
	}

	for dir, by := range map[string]rows.Function{"names/blake3/ca/": rows.Blake3, "names/sha256/ca/": rows.SHA256} {
		write(dir+b.Hash, nil, then) // no link
		link := filepath.Join(store, dir, a.Hash)
		check(t, os.Symlink(b.String(), link))
		info, err := os.Lstat(link)
		check(t, err)
		want[kv.Names] = append(want[kv.Names], by.Name(a, b, time.UnixMilli(info.ModTime().UnixMilli())))
	}
	for _, other := range []string{"actions/data-format", "actions/ca/.new-1", "accounts/x/y", "packs/grants/.new-1", "names/.new-1"} {
		write(other, []byte("x"), then)
	}

	for range 2 {
		check(t, Move(t.Context(), store, db, nil))
		for table, all := range want {
			var got []rows.Row
			check(t, rows.New(db, table).Scan(t.Context(), nil, func(r rows.Row) error { got = append(got, r); return nil }))
			slices.SortFunc(all, func(a, b rows.Row) int { return slices.Compare(a.Key, b.Key) })
			if !reflect.DeepEqual(got, all) {
				t.Errorf("table %d has\n%v, want\n%v", table, got, all)
			}
		}
		// A later use of a file does not make its content newer.
		write("jobs/"+hits, []byte("less"), later)
		write("actions/ca/"+a.Hash, []byte("another result"), later)
		want[kv.JobHits][0].Time, want[kv.Actions][0].Time = later, later
	}
}

func FuzzContents(f *testing.F) {
	f.Add(listed(cas.Of([]byte("a")), 1))
	f.Add([]byte(strings.Repeat("\xff", 80)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		for d := range parseGrantList(raw) {
			check(t, d.Validate())
		}
		assetVersion(rows.Row{Content: raw})
		actionVersion(rows.Row{Key: make([]byte, 64), Content: raw})
	})
}
