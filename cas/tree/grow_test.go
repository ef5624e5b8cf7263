package tree

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"gavel/cas"
)

// A tree with directories added is the tree of its entries with these directories.
func TestWithDirectoriesIsTheTreeOfAllEntries(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	name := func() string { return string(rune('a' + random.IntN(3))) }
	some := func() string {
		p := name()
		for random.IntN(2) == 0 {
			p += "/" + name()
		}
		return p
	}
	for range 500 {
		entries := map[string]Entry{}
		add := func(e Entry) {
			for above := path.Dir(e.Path); above != "."; above = path.Dir(above) {
				if o, ok := entries[above]; ok && o.Type != Dir {
					return
				}
			}
			if _, ok := entries[e.Path]; ok {
				return
			}
			for above := path.Dir(e.Path); above != "."; above = path.Dir(above) {
				entries[above] = Entry{Path: above, Type: Dir}
			}
			entries[e.Path] = e
		}
		for range random.IntN(6) {
			p := some()
			switch random.IntN(3) {
			case 0:
				add(Entry{Path: p, Type: Dir})
			case 1:
				add(Entry{Path: p, Type: Symlink, Target: "x"})
			default:
				add(Entry{Path: p, Type: File, Digest: cas.Of([]byte(p))})
			}
		}
		root, encoded := treeOf(t, entries)
		loaded, err := Load(t.Context(), stored(encoded), root, Limits{})
		if err != nil {
			t.Fatal(err)
		}
		var more []string
		for range random.IntN(4) {
			p := some()
			more = append(more, p)
			parts := strings.Split(p, "/")
			for i := range parts {
				add(Entry{Path: strings.Join(parts[:i+1], "/"), Type: Dir})
			}
		}
		want, all := treeOf(t, entries)
		got, added, err := loaded.WithDirectories(more)
		if err != nil || got != want {
			t.Fatalf("with %q: root %s, %v, want %s", more, got, err, want)
		}
		for d, raw := range added {
			if string(all[d]) != string(raw) || encoded[d] != nil {
				t.Fatalf("with %q: directory %s was added needlessly", more, d)
			}
		}
	}
}

func treeOf(t *testing.T, entries map[string]Entry) (cas.Digest, map[cas.Digest][]byte) {
	t.Helper()
	var list []Entry
	for _, e := range entries {
		list = append(list, e)
	}
	slices.SortFunc(list, func(a, b Entry) int { return strings.Compare(a.Path, b.Path) })
	root, encoded, err := Directories(list)
	if err != nil {
		t.Fatal(fmt.Errorf("%v: %w", list, err))
	}
	return root, encoded
}

// stored has the directories of a tree.
type stored map[cas.Digest][]byte

// Fetch implements cas.Fetcher.
func (h stored) Fetch(_ context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	for _, d := range ds {
		if err := sink(d, bytes.NewReader(h[d])); err != nil {
			return err
		}
	}
	return nil
}
