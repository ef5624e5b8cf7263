//go:build linux

package rows

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
)

// A sweep has found a row unwanted, and an upload writes it again before the sweep removes it.
func TestASweepSparesWhatIsWrittenMeanwhile(t *testing.T) {
	table, old := New(kvtest.Open(t), kv.Grants), time.Now().Add(-time.Hour)
	if err := table.Put(Row{Key: []byte("again"), Time: old}, Row{Key: []byte("once"), Time: old}); err != nil {
		t.Fatal(err)
	}
	err := table.Sweep(t.Context(), old.Add(time.Minute), func(Row) bool { return table.Put(Row{Key: []byte("again"), Time: time.Now()}) == nil })
	if err != nil {
		t.Fatal(err)
	}
	for key, stays := range map[string]bool{"again": true, "once": false} {
		if r, err := table.Get([]byte(key)); (r != nil) != stays || err != nil {
			t.Errorf("%s: %v, %v", key, r, err)
		}
	}
}

// Any bytes are refused, or mean something that is read back the same.
func FuzzRows(f *testing.F) {
	d := cas.Of([]byte("blob"))
	name := Blake3.Name(d, d, time.Now())
	f.Add(name.Key, name.value())
	f.Add(GrantKey([32]byte{1}, d), []byte{0x80})
	for _, key := range []string{d.Hash + "-" + d.Hash, d.Hash + "/ab/" + d.Hash, "ab/" + d.Hash + "." + d.Hash[:16], strings.ToUpper(d.Hash), "../" + d.Hash} {
		f.Add([]byte(key), []byte(nil))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if account, d, ok := GrantOf(key); ok {
			if a, again, ok := GrantOf(GrantKey(account, d)); !ok || a != account || again != d {
				t.Errorf("grant %x is read back as %x, %s", key, a, again)
			}
		}
		if by, from, to, ok := NameOf(parse(key, value)); ok {
			if r := by.Name(from, to, time.Time{}); !bytes.Equal(r.Key, key) {
				t.Errorf("name %x is written as %x", key, r.Key)
			}
		}
		for _, form := range []Form{ActionKeys, AssetKeys, HitKeys} {
			if _, ok := form.Parse(string(key)); ok && (strings.Trim(string(key), "0123456789abcdef-/.") != "" || bytes.Contains(key, []byte(".."))) {
				t.Errorf("%q is taken as a key", key)
			}
		}
	})
}
