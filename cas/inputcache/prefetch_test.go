package inputcache

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"testing"

	"gavel/cas"
	"gavel/cas/tree"
)

// dirOfBlobs is a fetcher that counts its calls.
type dirOfBlobs struct {
	blobs map[cas.Digest][]byte
	calls int
}

func (s *dirOfBlobs) add(raw []byte) cas.Digest {
	s.blobs[cas.Of(raw)] = raw
	return cas.Of(raw)
}

func (s *dirOfBlobs) Fetch(_ context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	s.calls++
	for _, d := range ds {
		if err := sink(d, bytes.NewReader(s.blobs[d])); err != nil {
			return err
		}
	}
	return nil
}

// After Prefetch the subtrees need no call, however many they are.
func TestSubtreesOfAPrefetchedTreeNeedNoFetch(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	from := &dirOfBlobs{blobs: map[cas.Digest][]byte{}}
	var root tree.Directory
	for i := range 5 {
		name, err := tree.NewComponent(fmt.Sprint(i))
		ok(err)
		row := tree.Directory{Files: []tree.FileNode{{Name: name, Digest: from.add(fmt.Append(nil, "file", i))}}}
		raw, err := row.Encode()
		ok(err)
		root.Directories = append(root.Directories, tree.DirectoryNode{Name: name, Digest: from.add(raw)})
	}
	raw, err := root.Encode()
	ok(err)
	c, err := Open(t.TempDir(), Config{})
	ok(err)
	defer c.Close()
	ok(c.Prefetch(t.Context(), from.add(raw), from))
	from.calls = 0
	for _, row := range root.Directories {
		out, err := c.Materialise(t.Context(), row.Digest, from, Options{UID: -1, GID: -1})
		ok(err)
		out.Release()
	}
	if from.calls != 0 {
		t.Errorf("%d fetches after Prefetch", from.calls)
	}
}
