//go:build linux

package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/inputcache"
	"gavel/cas/tree"
)

// tallied is a connection that counts its calls.
type tallied struct {
	grpc.ClientConnInterface
	calls atomic.Int32
}

func (c *tallied) Invoke(ctx context.Context, method string, in, out any, o ...grpc.CallOption) error {
	c.calls.Add(1)
	return c.ClientConnInterface.Invoke(ctx, method, in, out, o...)
}

func (c *tallied) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, o ...grpc.CallOption) (grpc.ClientStream, error) {
	c.calls.Add(1)
	return c.ClientConnInterface.NewStream(ctx, d, method, o...)
}

func TestADeepTreeComesInOneCall(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f, ctx := newFarm(t, nil), t.Context()
	conn := &tallied{ClientConnInterface: f.as("a")}
	a, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{})
	check(err)
	cache, err := inputcache.Open(t.TempDir(), inputcache.Config{})
	check(err)
	defer cache.Close()
	put := func(raw []byte) cas.Digest {
		check(a.Put(ctx, cas.Of(raw), bytes.NewReader(raw)))
		return cas.Of(raw)
	}
	encode := func(name string, below cas.Digest) []byte {
		raw, err := proto.Marshal(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: name, Digest: below.Proto()}}})
		check(err)
		return raw
	}
	deep := cas.Empty
	for i := range 12 {
		deep = put(encode(strings.Repeat("d", i+1), deep))
	}
	link, err := proto.Marshal(&repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "d"}}})
	check(err)
	for _, c := range []struct {
		name  string
		root  cas.Digest
		calls int32
		err   error
	}{
		{"a new tree", deep, 1, nil},
		{"a known tree", deep, 0, nil},
		{"fields in another order", put(slices.Concat(link, encode("d", deep))), 2, nil},
		{"a missing directory", put(encode("d", cas.Of([]byte("gone")))), 2, cas.ErrNotFound},
	} {
		conn.calls.Store(0)
		if _, err := cache.List(ctx, c.root, a); !errors.Is(err, c.err) || conn.calls.Load() != c.calls {
			t.Errorf("%s: %d calls and %v, want %d and %v", c.name, conn.calls.Load(), err, c.calls, c.err)
		}
	}
	// A cache fetches the damaged directories of a level side by side.
	conn.calls.Store(0)
	walk := a.Tree(deep)
	check(cas.Parallel(ctx, 8, slices.Repeat([]cas.Digest{deep}, 8), func(ctx context.Context, d cas.Digest) error {
		return walk.Fetch(ctx, []cas.Digest{d}, func(cas.Digest, io.Reader) error { return nil })
	}))
	if n := conn.calls.Load(); n != 1 {
		t.Errorf("fetches side by side: %d calls, want 1", n)
	}
	if _, err := tree.Load(ctx, f.client("b"), deep, tree.Limits{}); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("another account: %v", err)
	}
}
