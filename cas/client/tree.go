package client

import (
	"context"
	"io"
	"slices"
	"sync"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/internal/store/memcache"
)

// Tree returns a fetcher for one walk over the directories under root. Its first Fetch downloads all these directories
// in one call.
func (c *Client) Tree(root cas.Digest) cas.Fetcher {
	return &wholeTree{client: c, root: root, got: memcache.New()}
}

type wholeTree struct {
	client *Client
	root   cas.Digest
	got    *memcache.Blobs
	asked  sync.Once
}

// Fetch implements cas.Fetcher. A directory that did not come with the tree is fetched by its digest: the server may
// lack it or refuse the tree, and its bytes may differ from the canonical encoding.
func (t *wholeTree) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	if slices.ContainsFunc(ds, func(d cas.Digest) bool { return d != cas.Empty }) {
		var err error
		t.asked.Do(func() {
			err = t.client.retry(ctx, func(conn grpc.ClientConnInterface) error { return t.receive(ctx, conn) })
		})
		if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded { // a second call would wait as long
			return err
		}
	}
	return t.got.Before(t.client).Fetch(ctx, ds, sink)
}

// receive calls GetTree and stores the returned directories in memory, up to treeBytes.
func (t *wholeTree) receive(ctx context.Context, conn grpc.ClientConnInterface) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q := &repb.GetTreeRequest{InstanceName: t.client.options.Instance, RootDigest: t.root.Proto(), DigestFunction: repb.DigestFunction_SHA256}
	pages, err := repb.NewContentAddressableStorageClient(conn).GetTree(ctx, q)
	for room := treeBytes; err == nil && room > 0; room -= treeEntryBytes {
		var page *repb.GetTreeResponse
		page, err = pages.Recv()
		for _, dir := range page.GetDirectories() {
			raw, _ := proto.Marshal(dir) // wrong bytes get a digest that nobody asks for
			t.got.Add(raw)
			room -= len(raw) + treeEntryBytes
		}
	}
	return err
}
