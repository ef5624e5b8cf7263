//go:build linux

package server

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/compression"
	"gavel/internal/testkit/longtest"
)

func packed(t testing.TB, content []byte) []byte {
	t.Helper()
	b, err := io.ReadAll(compression.Pack(bytes.NewReader(content)))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The holes of a disk's image once travelled as zeros, for minutes.
func TestHolesTakeNoTimeOnTheWay(t *testing.T) {
	longtest.Slow(t)
	f := newFarm(t, nil)
	content := make([]byte, 100<<20)
	copy(content[50<<20:], randomBytes(1<<20))
	d := cas.Of(content)
	before := f.wire.Load()
	if err := f.client("a").Put(t.Context(), d, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	got, err := read(t.Context(), f.client("a"), d)
	if err != nil || !bytes.Equal(got, content) {
		t.Fatalf("read %d bytes, %v", len(got), err)
	}
	if sent := f.wire.Load() - before; sent > 3<<20 {
		t.Errorf("%d bytes travelled for 1 MiB of data, there and back", sent)
	}
}

// sendPacked sends a blob's bytes from one offset on, packed, and finishes the upload or not.
func sendPacked(t *testing.T, c bspb.ByteStreamClient, name string, from int, data []byte, finish bool) (int64, error) {
	t.Helper()
	w, err := c.Write(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	offset := int64(from)
	for first := true; first || len(data) > 0; first = false {
		n := min(100_000, len(data))
		if err := w.Send(&bspb.WriteRequest{ResourceName: name, WriteOffset: offset, Data: data[:n], FinishWrite: finish && n == len(data)}); err != nil {
			break
		}
		data, offset = data[n:], offset+int64(n)
	}
	a, err := w.CloseAndRecv()
	return a.GetCommittedSize(), err
}

func TestPackedUploads(t *testing.T) {
	f := newFarm(t, nil)
	c := bspb.NewByteStreamClient(f.as("a"))
	content := append(make([]byte, 1_000_000), randomBytes(1_500_000)...)
	d := cas.Of(content)
	name := "inst/uploads/u1/compressed-blobs/zstd/" + d.String()
	if n, err := sendPacked(t, c, name, 0, packed(t, content[:1_200_000]), false); err != nil || n != 1_200_000 {
		t.Fatalf("a first part: %d, %v", n, err)
	}
	if a, err := c.QueryWriteStatus(t.Context(), &bspb.QueryWriteStatusRequest{ResourceName: name}); err != nil || a.CommittedSize != 1_200_000 {
		t.Errorf("after the first part: %v, %v", a, err)
	}
	if _, err := sendPacked(t, c, name, 1_300_000, packed(t, content[1_300_000:]), true); status.Code(err) != codes.OutOfRange {
		t.Errorf("with a gap: %v", err)
	}
	rest := packed(t, content[1_100_000:]) // some of it again
	if n, err := sendPacked(t, c, name, 1_100_000, rest, true); err != nil || n != int64(1_100_000+len(rest)) {
		t.Errorf("the rest: %d, %v", n, err)
	}
	if got, err := read(t.Context(), f.client("a"), d); err != nil || !bytes.Equal(got, content) {
		t.Errorf("read %d bytes, %v", len(got), err)
	}
	if n, err := sendPacked(t, c, name, 0, packed(t, content), true); err != nil || n != -1 {
		t.Errorf("what is there: %d, %v", n, err)
	}
}

// A few bytes that unpack to more than was announced, or to other bytes, are refused
// before they take time or room.
func TestBadPackedUploadsAreRefused(t *testing.T) {
	f := newFarm(t, nil)
	c := bspb.NewByteStreamClient(f.as("a"))
	content := randomBytes(2_000_000)
	other := bytes.Clone(content)
	other[7] ^= 1
	name := func(id string) string { return "uploads/" + id + "/compressed-blobs/zstd/" + cas.Of(content).String() }
	for what, data := range map[string][]byte{
		"a bomb": bytes.Repeat(packed(t, make([]byte, 16<<20)), 6400), "too few": packed(t, content[:1_999_999]), "other bytes": packed(t, other), "no zstd": content[:5000],
		"cut off": packed(t, content)[:1_000_000], "a window of a gigabyte": {0x28, 0xb5, 0x2f, 0xfd, 0, 0xa0, 1, 0, 0},
	} {
		begun := time.Now()
		if _, err := sendPacked(t, c, name(strings.ReplaceAll(what, " ", "-")), 0, data, true); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
		if took := time.Since(begun); took > longtest.Timeout(time.Minute) {
			t.Errorf("%s took %v", what, took)
		}
	}
	if missing, err := f.store.Missing(t.Context(), []cas.Digest{cas.Of(content)}); err != nil || len(missing) != 1 {
		t.Errorf("something was stored: %v", err)
	}
	if len(f.server.unpacking.all) != 0 || len(f.server.unpacking.by) != 0 {
		t.Error("uploads that ended still count")
	}
}

func TestPackedDownloads(t *testing.T) {
	f := newFarm(t, nil)
	content := randomBytes(3_000_000)
	d := cas.Of(content)
	if err := f.client("a").Put(t.Context(), d, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	c := bspb.NewByteStreamClient(f.as("a"))
	get := func(q *bspb.ReadRequest) ([]byte, error) {
		s, err := c.Read(t.Context(), q)
		if err != nil {
			return nil, err
		}
		var all []byte
		for {
			m, err := s.Recv()
			if err == io.EOF {
				break
			} else if err != nil {
				return nil, err
			}
			all = append(all, m.Data...)
		}
		r, err := compression.Unpack(bytes.NewReader(all))
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return io.ReadAll(r)
	}
	name := "compressed-blobs/zstd/" + d.String()
	if got, err := get(&bspb.ReadRequest{ResourceName: name, ReadOffset: 1_234_567}); err != nil || !bytes.Equal(got, content[1_234_567:]) {
		t.Errorf("from an offset: %d bytes, %v", len(got), err)
	}
	if _, err := get(&bspb.ReadRequest{ResourceName: name, ReadLimit: 5}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("with a limit: %v", err)
	}
	if _, err := get(&bspb.ReadRequest{ResourceName: "compressed-blobs/deflate/" + d.String()}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("in another form: %v", err)
	}
}

// silent is a connection to a server that says nothing of compression.
type silent struct{ grpc.ClientConnInterface }

func (s *silent) Invoke(ctx context.Context, method string, q, a any, o ...grpc.CallOption) error {
	if method == repb.Capabilities_GetCapabilities_FullMethodName {
		return status.Error(codes.Unimplemented, "none")
	}
	return s.ClientConnInterface.Invoke(ctx, method, q, a, o...)
}

// BenchmarkNoise is how long a blob that cannot be compressed takes there and back, as a
// ratio to the plain streams of a server without compression.
func BenchmarkNoise(b *testing.B) {
	f := newFarm(b, nil)
	plain, err := client.New([]grpc.ClientConnInterface{&silent{f.as("a")}}, client.Options{})
	if err != nil {
		b.Fatal(err)
	}
	content := randomBytes(64 << 20)
	var took [2]time.Duration
	for n := 0; b.Loop(); n++ {
		for i, c := range []*client.Client{plain, f.client("a")} {
			content[0], content[1], content[2] = byte(n), byte(n>>8), byte(i) // new to the store
			d := cas.Of(content)
			begun := time.Now()
			if err := c.Put(b.Context(), d, bytes.NewReader(content)); err != nil {
				b.Fatal(err)
			}
			if _, err := read(b.Context(), c, d); err != nil {
				b.Fatal(err)
			}
			took[i] += time.Since(begun)
		}
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "x-plain")
}
