//go:build linux

package server

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
)

// opens counts the blobs that are read one by one.
type opens struct {
	*disk.Store
	count atomic.Int64
}

func (o *opens) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	o.count.Add(1)
	return o.Store.Open(ctx, d)
}

func TestABatchHasTheAnswersOfSingleReads(t *testing.T) {
	ctx, db := t.Context(), kvtest.Open(t)
	s, err := disk.OpenIn(db, kv.Blobs, t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	store := &opens{Store: s}
	f := newFarm(t, func(cas.Store) cas.Store { return store })
	put := func(account string, content []byte) cas.Digest {
		d := cas.Of(content)
		if err := f.client(account).Put(ctx, d, bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		return d
	}
	small, largest, damaged := put("a", []byte("small")), put("a", make([]byte, cas.MaxBulkBytes)), put("a", []byte("damaged"))
	var b kv.Batch
	sum := damaged.Sum()
	b.Set(kv.Blobs+1, sum[:], []byte("DAMAGED"))
	if err := db.Write(&b); err != nil {
		t.Fatal(err)
	}
	cases := []struct {
		digest *repb.Digest
		want   codes.Code
	}{
		{small.Proto(), codes.OK}, {small.Proto(), codes.OK}, {largest.Proto(), codes.OK}, {cas.Empty.Proto(), codes.OK},
		{put("a", make([]byte, cas.MaxBulkBytes+1)).Proto(), codes.OK},
		{put("b", []byte("of another account")).Proto(), codes.NotFound},
		{cas.Of([]byte("absent")).Proto(), codes.NotFound},
		{&repb.Digest{Hash: small.Hash, SizeBytes: small.Size + 1}, codes.NotFound},
		{&repb.Digest{Hash: "short", SizeBytes: 1}, codes.InvalidArgument},
	}
	read := func(ds ...*repb.Digest) []*repb.BatchReadBlobsResponse_Response {
		a, err := repb.NewContentAddressableStorageClient(f.as("a")).BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: ds})
		if err != nil {
			t.Fatal(err)
		}
		return a.Responses
	}
	all := []*repb.Digest{damaged.Proto()}
	for _, c := range cases {
		all = append(all, c.digest)
	}
	together := read(all...)
	if n := store.count.Load(); n != 3 {
		t.Errorf("%d blobs were opened one by one, want the empty, the large and the damaged one", n)
	}
	if first := together[0]; codes.Code(first.Status.GetCode()) != codes.NotFound || first.Data != nil || s.Has(damaged) {
		t.Errorf("the damaged blob: %v; the store still has it: %v", first, s.Has(damaged))
	}
	together = together[1:]
	for i, c := range cases {
		if alone := read(c.digest)[0]; !proto.Equal(alone, together[i]) || codes.Code(alone.Status.GetCode()) != c.want {
			t.Errorf("%v: in a batch %v with %d bytes, alone %v with %d bytes, want %v", c.digest, together[i].Status, len(together[i].Data), alone.Status, len(alone.Data), c.want)
		}
	}
}
