//go:build linux

package server

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/inputs"
	"gavel/cas/tree"
)

// tallied is a connection that counts its calls.
type tallied struct {
	grpc.ClientConnInterface
	calls int
}

func (c *tallied) Invoke(ctx context.Context, method string, in, out any, o ...grpc.CallOption) error {
	c.calls++
	return c.ClientConnInterface.Invoke(ctx, method, in, out, o...)
}

func (c *tallied) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, o ...grpc.CallOption) (grpc.ClientStream, error) {
	c.calls++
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
	cache, err := inputs.Open(t.TempDir(), inputs.Config{})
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
		calls int
		err   error
	}{
		{"a new tree", deep, 1, nil},
		{"a known tree", deep, 0, nil},
		{"fields in another order", put(slices.Concat(link, encode("d", deep))), 2, nil},
		{"a missing directory", put(encode("d", cas.Of([]byte("gone")))), 2, cas.ErrNotFound},
	} {
		conn.calls = 0
		if _, err := cache.List(ctx, c.root, a); !errors.Is(err, c.err) || conn.calls != c.calls {
			t.Errorf("%s: %d calls and %v, want %d and %v", c.name, conn.calls, err, c.calls, c.err)
		}
	}
	if _, err := tree.Load(ctx, f.client("b"), deep, tree.Limits{}); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("another account: %v", err)
	}
}
