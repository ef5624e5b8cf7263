package tree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"gavel/cas"
)

// listings is a store of directories that counts its reads.
type listings struct {
	blobs map[cas.Digest][]byte
	reads int
}

func (l *listings) add(t *testing.T, d *Directory) cas.Digest {
	raw, err := d.Encode()
	if err != nil {
		t.Fatal(err)
	}
	l.blobs[cas.Of(raw)] = raw
	return cas.Of(raw)
}

func (l *listings) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { return l.blobs[d] != nil }), nil
}

func (l *listings) Fetch(_ context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	for _, d := range ds {
		l.reads++
		if err := sink(d, bytes.NewReader(l.blobs[d])); err != nil {
			return err
		}
	}
	return nil
}

// Load gives up at a missing directory, so Missing walks what Load has not checked.
func TestMissingHasTheLimitsOfATree(t *testing.T) {
	store := &listings{blobs: map[cas.Digest][]byte{}}
	file, gone := cas.Of([]byte("file")), cas.Of([]byte("directory"))
	root := store.add(t, &Directory{Files: []FileNode{{Name: Component{"f"}, Digest: file}}})
	deepen := func(levels int) {
		for range levels {
			root = store.add(t, &Directory{Directories: []DirectoryNode{{Component{"a"}, root}, {Component{"b"}, root}, {Component{"c"}, gone}}})
		}
	}
	deepen(MaxDepth)
	if got, err := Missing(t.Context(), store, root); err != nil || !slices.Equal(got, []cas.Digest{gone, file}) || store.reads != MaxDepth+1 {
		t.Errorf("got %v, %v after %d reads", got, err, store.reads)
	}
	deepen(1000)
	store.reads = 0
	if _, err := Missing(t.Context(), store, root); !errors.Is(err, cas.ErrTooLarge) || store.reads > MaxDepth+1 {
		t.Errorf("a tree that is too deep: %v after %d reads", err, store.reads)
	}
}

func TestLoadStopsReadingAtTheLimitOfEntries(t *testing.T) {
	store := &listings{blobs: map[cas.Digest][]byte{}}
	root := cas.Empty
	for range 100 {
		root = store.add(t, &Directory{Directories: []DirectoryNode{{Component{"d"}, root}}, Symlinks: []SymlinkNode{{Component{"l"}, "d"}}})
	}
	if _, err := Load(t.Context(), store, root, Limits{Entries: 10}); !errors.Is(err, cas.ErrTooLarge) || store.reads != 6 {
		t.Errorf("got %v after %d reads, want 6", err, store.reads)
	}
}

// A directory that the tree has at many places is written anew for each place that gets an output.
func TestGrowingSharedDirectoriesHasTheLimitsOfATree(t *testing.T) {
	store := &listings{blobs: map[cas.Digest][]byte{}}
	shared := store.add(t, &Directory{Symlinks: []SymlinkNode{{Component{"l"}, "target"}}})
	top, need := &Directory{}, &branch{below: map[string]*branch{}}
	for i := range 100 {
		name := fmt.Sprint(i)
		top.Directories = append(top.Directories, DirectoryNode{Component{name}, shared})
		need.below[name] = &branch{below: map[string]*branch{name: {}}}
	}
	loaded, err := Load(t.Context(), store, store.add(t, top), Limits{})
	if err != nil {
		t.Fatal(err)
	}
	added := map[cas.Digest][]byte{}
	if _, err := loaded.grow(loaded.Root, need, added, &Budget{limits: Limits{ListBytes: 1000}}); !errors.Is(err, cas.ErrTooLarge) || len(added) > 12 {
		t.Errorf("got %v after %d directories", err, len(added))
	}
	loaded.Totals.Entries = DefaultLimits.Entries - 1
	if _, _, err := loaded.WithDirectories([]string{"0/new"}); err != nil {
		t.Errorf("the last entry: %v", err)
	}
	if _, _, err := loaded.WithDirectories([]string{"0/new/more"}); !errors.Is(err, cas.ErrTooLarge) {
		t.Errorf("one entry too many: %v", err)
	}
}
