//go:build linux

package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/compression"
)

// memory is a store that is quick with very many blobs, and an Access that allows everything.
type memory struct{ blobs sync.Map }

func (m *memory) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { _, ok := m.blobs.Load(d); return ok }), nil
}

func (m *memory) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	if b, ok := m.blobs.Load(d); ok {
		return io.NopCloser(bytes.NewReader(b.([]byte))), nil
	}
	return nil, cas.NotFound(d)
}

func (m *memory) Put(_ context.Context, d cas.Digest, r io.Reader) error {
	b, err := io.ReadAll(cas.Verify(d, r))
	if err == nil {
		m.blobs.Store(d, b)
	}
	return err
}

func (*memory) MayRead(context.Context, [32]byte, cas.Digest) (bool, error) { return true, nil }
func (*memory) MayWrite(context.Context, [32]byte, cas.Digest) error        { return nil }
func (*memory) Grant(context.Context, [32]byte, []cas.Digest) error         { return nil }

func inMemory(t *testing.T) *farm {
	f, m := newFarm(t, nil), new(memory)
	f.server.config.Instance = Instance{m, m}
	return f
}

// Buck2 fills a batch until the sizes of its blobs reach the offer, and takes answers of twice the offer. With an offer
// of 100 KiB it could not read 3,000 files of 40 bytes. Server and client here have gRPC's default limits otherwise.
func TestBatchesWithinTheOfferFitTwiceTheOffer(t *testing.T) {
	conn := inMemory(t).as("a")
	offer, err := repb.NewCapabilitiesClient(conn).GetCapabilities(t.Context(), &repb.GetCapabilitiesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	store, offered := repb.NewContentAddressableStorageClient(conn), int(offer.CacheCapabilities.MaxBatchTotalSizeBytes)
	buck2 := grpc.MaxCallRecvMsgSize(min(2*offered, clientMessageBytes))
	for name, c := range map[string]struct {
		blobs int
		blob  func(int) []byte
	}{
		"a full batch": {25_000, func(i int) []byte { return fmt.Appendf(nil, "%*d", offered/25_000, i) }},
		"40 bytes":     {36_000, func(i int) []byte { return fmt.Appendf(nil, "%40d", i) }},
		"the smallest": {51_328, func(i int) []byte { return bytes.TrimRight([]byte{byte(i + 1), byte((i + 1) >> 8)}, "\x00") }},
		"1 byte":       {58_000, func(i int) []byte { return []byte{byte(i)} }},
	} {
		up, down, want := new(repb.BatchUpdateBlobsRequest), new(repb.BatchReadBlobsRequest), map[string][]byte{}
		for i := range c.blobs {
			b := c.blob(i)
			d := cas.Of(b).Proto()
			down.Digests = append(down.Digests, d)
			if want[d.Hash] == nil {
				up.Requests, want[d.Hash] = append(up.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d, Data: b}), b
			}
		}
		if len(want) == c.blobs {
			absent, err := store.BatchReadBlobs(t.Context(), down, buck2)
			if err != nil || absent.Responses[c.blobs-1].Status.GetCode() != int32(codes.NotFound) ||
				!slices.ContainsFunc(absent.Responses, func(r *repb.BatchReadBlobsResponse_Response) bool { return r.Status.GetMessage() != "" }) {
				t.Fatalf("%s: reading blobs that are missing: %v", name, err)
			}
		}
		if _, err := store.BatchUpdateBlobs(t.Context(), up, buck2); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := store.BatchReadBlobs(t.Context(), down, buck2)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, r := range got.Responses {
			if bytes.Equal(r.Data, want[r.Digest.Hash]) {
				delete(want, r.Digest.Hash)
			}
		}
		if len(want) > 0 {
			t.Errorf("%s: the answer lacks %d blobs", name, len(want))
		}
	}
}

// Clients of earlier releases, and those that do not ask, send larger batches than are offered.
func TestBatchCountsOnlyContent(t *testing.T) {
	q := &repb.BatchReadBlobsRequest{Digests: slices.Repeat([]*repb.Digest{cas.Of(make([]byte, 4096)).Proto()}, cas.MaxBatchBytes/4096)}
	if _, err := repb.NewContentAddressableStorageClient(inMemory(t).as("a")).BatchReadBlobs(t.Context(), q); err != nil {
		t.Error(err)
	}
}

func TestCompressedBatches(t *testing.T) {
	store, text := repb.NewContentAddressableStorageClient(inMemory(t).as("a")), bytes.Repeat([]byte("text "), 1000)
	put := func(d cas.Digest, data []byte) codes.Code {
		a, err := store.BatchUpdateBlobs(t.Context(), &repb.BatchUpdateBlobsRequest{
			Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: d.Proto(), Data: data, Compressor: repb.Compressor_ZSTD}},
		})
		if err != nil {
			return status.Code(err)
		}
		return codes.Code(a.Responses[0].Status.GetCode())
	}
	zeros := make([]byte, cas.MaxBatchBytes+1)
	for what, got := range map[string]codes.Code{
		"more than announced": put(cas.Of(text), packed(t, zeros)),
		"less than announced": put(cas.Of(text), packed(t, text[1:])),
		"other content":       put(cas.Of(text), packed(t, bytes.ToUpper(text))),
		"too much when whole": put(cas.Of(zeros), packed(t, zeros)),
	} {
		if got != codes.InvalidArgument {
			t.Errorf("%s: %v", what, got)
		}
	}
	if got := put(cas.Of(text), packed(t, text)); got != codes.OK {
		t.Fatal(got)
	}
	for _, form := range []repb.Compressor_Value{repb.Compressor_IDENTITY, repb.Compressor_ZSTD} {
		a, err := store.BatchReadBlobs(t.Context(), &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{cas.Of(text).Proto()}, AcceptableCompressors: []repb.Compressor_Value{form}})
		if err != nil {
			t.Fatal(err)
		}
		var content io.Reader = bytes.NewReader(a.Responses[0].Data)
		if form == repb.Compressor_ZSTD {
			content, _ = compression.Unpack(content)
		}
		if got, err := io.ReadAll(content); a.Responses[0].Compressor != form || !bytes.Equal(got, text) {
			t.Errorf("as %v: %v, %d bytes, %v", form, a.Responses[0].Compressor, len(got), err)
		}
	}
}

// Bazel gave up when its ninth compressed upload was refused.
func TestUploadsAtOnceWait(t *testing.T) {
	for _, c := range []struct {
		segment       string
		uploads, size int
	}{
		{"compressed-blobs/zstd", 300, 1000},
		{"compressed-blobs/zstd", 3 * maxUnpackedPerAccount, wholeBytes + 1},
		{"blobs", maxUploadsPerAccount + 50, 1000},
	} {
		streams := bspb.NewByteStreamClient(inMemory(t).as("a"))
		var begun, ended sync.WaitGroup
		begun.Add(c.uploads)
		for i := range c.uploads {
			ended.Go(func() {
				data := append(fmt.Appendf(nil, "%8d", i), make([]byte, c.size)...)
				name := fmt.Sprintf("uploads/u/%s/%s", c.segment, cas.Of(data))
				if c.segment != "blobs" {
					data = packed(t, data)
				}
				w, err := streams.Write(t.Context())
				if err == nil {
					err = w.Send(&bspb.WriteRequest{ResourceName: name, Data: data[:10]})
				}
				begun.Done()
				begun.Wait()
				if err == nil {
					_ = w.Send(&bspb.WriteRequest{WriteOffset: 10, Data: data[10:], FinishWrite: true}) // the answer has its error
					var a *bspb.WriteResponse
					if a, err = w.CloseAndRecv(); a.GetCommittedSize() == int64(len(data)) {
						return
					}
				}
				t.Errorf("upload %d of %v: %v", i, c, err)
			})
		}
		ended.Wait()
	}
}

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, ended := newUploadLimiter(1, 2), make(chan error, 2)
		wait := func(ctx context.Context, account byte) {
			release, err := turns.acquire(ctx, [32]byte{account})
			if err == nil {
				release()
			}
			ended <- err
		}
		first, _ := turns.acquire(t.Context(), [32]byte{1})
		go wait(t.Context(), 1)
		synctest.Wait()
		other, err := turns.acquire(t.Context(), [32]byte{2})
		if err != nil {
			t.Fatalf("an account waits for the share of another: %v", err)
		}
		go wait(t.Context(), 3)
		time.Sleep(time.Hour)
		if err := <-ended; status.Code(err) != codes.Unavailable || len(ended) > 0 {
			t.Fatalf("behind other accounts: %v; %d more have ended", err, len(ended))
		}
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wait(brief, 2)
		if <-ended == nil {
			t.Error("an account has more than its share")
		}
		first()
		if err := <-ended; err != nil {
			t.Errorf("behind its own upload: %v", err)
		}
		other()
		if len(turns.by) > 0 || len(turns.all) > 0 {
			t.Errorf("%d accounts and %d turns are left", len(turns.by), len(turns.all))
		}
	})
}
