//go:build linux

package tree_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/disk"
	"gavel/cas/inputcache"
	"gavel/cas/server"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/longtest"
)

// timeout limits the time for a hostile tree, which has a few hundred messages at most.
const timeout = 20 * time.Second

// serve runs a blob server over a store of its own and connects to it.
func serve(t *testing.T) (*client.Client, repb.ContentAddressableStorageClient) {
	t.Helper()
	store, err := disk.Open(t.TempDir(), disk.Options{Cache: true})
	if err != nil {
		t.Fatal(err)
	}
	accounts := visibility.NewAccounts(kvtest.Open(t))
	s := server.New(server.Config{Instance: server.Instance{Store: store, Access: accounts}, Log: slog.New(slog.DiscardHandler),
		AccountFrom: func(context.Context) ([32]byte, error) { return [32]byte{1}, nil }})
	g := grpc.NewServer()
	s.Register(g)
	l := bufconn.Listen(1 << 20)
	served := make(chan error, 1)
	go func() { served <- g.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///store", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return l.Dial() }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := conn.Close()
		g.Stop()
		s.Close()
		if err := errors.Join(err, <-served, store.Close()); err != nil {
			t.Error(err)
		}
	})
	c, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c, repb.NewContentAddressableStorageClient(conn)
}

// A worker loads hostile trees from its coordinator's store over the wire, and materialises them
// through its cache. Both must refuse them and leave nothing but blobs. The server, when it lists
// such a tree, must end in time.
func TestHostileTreesAtEveryEntryPoint(t *testing.T) {
	longtest.Slow(t)
	c, raw := serve(t)
	dir := t.TempDir()
	caches := map[tree.Limits]*inputcache.Cache{}
	defer func() {
		for _, cache := range caches {
			cache.Close()
		}
	}()
	for i, h := range tree.HostileTrees(t) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		for d, b := range h.Blobs {
			if d == cas.Empty {
				continue
			}
			if err := c.Put(ctx, d, bytes.NewReader(b)); err != nil {
				t.Fatalf("%s: storing: %v", h.Name, err)
			}
		}
		if _, err := tree.Load(ctx, c, h.Root, h.Limits); err == nil || !strings.Contains(err.Error(), h.WantErr) {
			t.Errorf("%s: loaded over the wire: %v, want an error about %q", h.Name, err, h.WantErr)
		}
		cache := caches[h.Limits]
		if cache == nil {
			var err error
			if cache, err = inputcache.Open(filepath.Join(dir, "cache", string(rune('a'+i%26))+h.Name[:1]), inputcache.Config{Limits: h.Limits}); err != nil {
				t.Fatal(err)
			}
			caches[h.Limits] = cache
		}
		out, err := cache.Materialise(ctx, h.Root, c, inputcache.Options{UID: -1, GID: -1})
		if err == nil {
			out.Release()
			t.Errorf("%s: laid out at %s", h.Name, out.Dir)
		} else if !strings.Contains(err.Error(), h.WantErr) {
			t.Errorf("%s: laying out: %v, want an error about %q", h.Name, err, h.WantErr)
		}
		walked(t, ctx, raw, h)
		cancel()
	}
	// There is nothing below trees/ and building/, because no tree was begun.
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if parent := filepath.Base(filepath.Dir(path)); err == nil && (parent == "trees" || parent == "building") {
			t.Errorf("left: %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// walked has the server list a tree. The server may refuse, but must end in time.
func walked(t *testing.T, ctx context.Context, raw repb.ContentAddressableStorageClient, h tree.HostileTree) {
	t.Helper()
	pages, err := raw.GetTree(ctx, &repb.GetTreeRequest{RootDigest: h.Root.Proto()})
	if err != nil {
		t.Fatalf("%s: %v", h.Name, err)
	}
	listed := 0
	for {
		page, err := pages.Recv()
		if err != nil {
			if !errors.Is(err, io.EOF) && ctx.Err() != nil {
				t.Errorf("%s: the server walked for more than %v", h.Name, timeout)
			}
			break
		}
		listed += len(page.Directories)
	}
	if listed > len(h.Blobs)+1 { // a store has the empty one without being given it
		t.Errorf("%s: %d directories are listed of %d blobs", h.Name, listed, len(h.Blobs))
	}
}
