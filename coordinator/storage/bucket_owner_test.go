package storage

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/visibility"
)

// prefix returns a coordinator's view of the bucket's mark. inherited is as in OpenUse.
func (f *farm) prefix(id, recovery byte, inherited string) *Prefix {
	use, err := OpenUse(filepath.Join(f.TempDir(), "bucket-used"), inherited)
	f.check(err)
	return NewPrefix(PrefixConfig{
		Objects: f.open(NoUses), Place: "here", Farm: [32]byte{id}, Recovery: func() [32]byte { return [32]byte{recovery} }, Use: use,
	})
}

func TestASweepRemovesOnlyWhatTheMarkAllows(t *testing.T) {
	for name, c := range map[string]struct {
		owner                  func(*farm) *Prefix
		keepsOwn, keepsUnknown bool
	}{
		"the sole owner":                      {owner: func(f *farm) *Prefix { return f.prefix(1, 0, "here") }},
		"a restored copy":                     {func(f *farm) *Prefix { return f.prefix(1, 7, "here") }, true, true},
		"a second farm of an earlier release": {func(f *farm) *Prefix { return f.prefix(2, 0, "here") }, true, true},
		"an upgraded farm": {func(f *farm) *Prefix {
			const upgraded = `{"farm": "0100000000000000000000000000000000000000000000000000000000000000"}`
			f.check(f.open(NoUses).PutFile(f.Context(), MarkName, strings.NewReader(upgraded), int64(len(upgraded))))
			return f.prefix(1, 0, "here")
		}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 1)
			s := f.stores[0]
			own, unknown := f.put(s, "own"), f.put(f.open(NoUses), "unknown")
			f.check(visibility.NewAccounts(s.DB).Grant(t.Context(), [32]byte{5}, []cas.Digest{own}))
			s.Owner = c.owner(f)
			f.pass(60 * day)
			f.sweep()
			if f.Has(own.Hash) != c.keepsOwn || f.Has(unknown.Hash) != c.keepsUnknown {
				t.Errorf("the farm's own blob is kept: %v, and the unknown one: %v", f.Has(own.Hash), f.Has(unknown.Hash))
			}
			if s.IsOwner(t.Context()) == c.keepsOwn {
				t.Errorf("IsOwner says %v", c.keepsOwn)
			}
		})
	}
}

func TestARefusedFarmWritesNoBlob(t *testing.T) {
	f := newFarm(t, 1)
	c := f.stores[0].BucketConfig
	c.Bucket, c.Owner = f.open(NoUses), f.prefix(2, 0, "")
	s, d := NewBucketStore(c), cas.Of([]byte("blob"))
	for _, store := range []cas.Store{s, s.Probed()} {
		if err := store.Put(t.Context(), d, strings.NewReader("blob")); !errors.Is(err, ErrRefused) || f.Has(d.Hash) {
			t.Errorf("the write says %v", err)
		}
	}
}
