package server

import (
	"cmp"
	"context"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// FindMissingBlobs implements REAPI. A blob that the account may not read counts as missing.
func (s *Server) FindMissingBlobs(ctx context.Context, q *repb.FindMissingBlobsRequest) (*repb.FindMissingBlobsResponse, error) {
	view, err := s.view(ctx, q)
	if err != nil {
		return nil, err
	}
	if n := len(q.BlobDigests); n > maxDigests {
		return nil, invalid("%d digests in one call, at most %d are allowed", n, maxDigests)
	}
	ds := make([]cas.Digest, len(q.BlobDigests))
	for i, p := range q.BlobDigests {
		if ds[i], err = view.digest(p); err != nil {
			return nil, err
		}
	}
	missing, err := view.Missing(ctx, ds)
	if err != nil {
		return nil, s.toStatus(ctx, err)
	}
	a := &repb.FindMissingBlobsResponse{}
	for _, d := range missing {
		a.MissingBlobDigests = append(a.MissingBlobDigests, d.Proto())
	}
	return a, nil
}

// BatchUpdateBlobs implements REAPI. Each blob succeeds or fails independently.
func (s *Server) BatchUpdateBlobs(ctx context.Context, q *repb.BatchUpdateBlobsRequest) (*repb.BatchUpdateBlobsResponse, error) {
	view, err := s.view(ctx, q)
	if err != nil {
		return nil, err
	}
	if n := len(q.Requests); n > maxDigests {
		return nil, invalid("%d blobs in one call, at most %d are allowed", n, maxDigests)
	}
	var cost int64
	for _, r := range q.Requests {
		if r.Compressor == repb.Compressor_ZSTD {
			cost += min(max(r.Digest.GetSizeBytes(), 0), cas.MaxBatchBytes+1) // so that the sum cannot overflow
		} else {
			cost += int64(len(r.Data))
		}
	}
	if cost > cas.MaxBatchBytes {
		return nil, invalid("the batch has more than %d bytes; use ByteStream", cas.MaxBatchBytes)
	}
	answers := make([]*repb.BatchUpdateBlobsResponse_Response, len(q.Requests))
	blobs, at := make([]cas.Content, 0, len(q.Requests)), make([]int, 0, len(q.Requests))
	answer := func(i int, err error) {
		answers[i] = &repb.BatchUpdateBlobsResponse_Response{Digest: q.Requests[i].Digest, Status: status.Convert(err).Proto()}
	}
	for i, r := range q.Requests {
		d, err := view.digest(r.Digest)
		data := r.Data
		switch {
		case err != nil, r.Compressor == repb.Compressor_IDENTITY:
		case r.Compressor == repb.Compressor_ZSTD:
			data, err = unpackWhole(data, d)
		default:
			err = invalid("compressor %v is not supported, use ZSTD or none", r.Compressor)
		}
		if err != nil {
			answer(i, err)
			continue
		}
		blobs, at = append(blobs, cas.Content{Digest: d, Data: data}), append(at, i)
	}
	errs := cas.PutAll(ctx, view.Store, blobs)
	if ctx.Err() != nil {
		return nil, s.toStatus(ctx, ctx.Err())
	}
	for i, err := range errs {
		if cas.StoreFailed(err) { // the whole call fails, so that the client tries another server
			return nil, s.toStatus(ctx, err)
		}
		answer(at[i], s.toStatus(ctx, err))
	}
	out := &repb.BatchUpdateBlobsResponse{Responses: answers}
	shorten(out, &out.Responses)
	return out, nil
}

// BatchReadBlobs implements REAPI. Each blob succeeds or fails independently.
func (s *Server) BatchReadBlobs(ctx context.Context, q *repb.BatchReadBlobsRequest) (*repb.BatchReadBlobsResponse, error) {
	view, err := s.view(ctx, q)
	if err != nil {
		return nil, err
	}
	if n := len(q.Digests); n > maxDigests {
		return nil, invalid("%d blobs in one call, at most %d are allowed", n, maxDigests)
	}
	answers := make([]*repb.BatchReadBlobsResponse_Response, len(q.Digests))
	var cost int64
	var ds []cas.Digest
	for i, p := range q.Digests {
		answers[i] = &repb.BatchReadBlobsResponse_Response{Digest: p}
		if d, err := view.digest(p); err == nil {
			ds = append(ds, d)
		}
		// Checked one by one: sizes are the caller's, and their sum could overflow.
		if cost += min(max(p.GetSizeBytes(), 0), cas.MaxBatchBytes+1); cost > cas.MaxBatchBytes {
			return nil, invalid("the batch has more than %d bytes; use ByteStream", cas.MaxBatchBytes)
		}
	}
	packs, read := slices.Contains(q.AcceptableCompressors, repb.Compressor_ZSTD), cas.ReadBulk(ctx, view.Store, ds)
	readers := min(readsAtOnce, 1+len(ds)-len(read))
	err = cas.Parallel(ctx, readers, answers, func(ctx context.Context, a *repb.BatchReadBlobsResponse_Response) error {
		d, err := view.digest(a.Digest)
		if a.Data = read[d]; err == nil && a.Data == nil {
			a.Data, err = cas.ReadAll(ctx, view, d)
		}
		if ctx.Err() != nil || cas.StoreFailed(err) {
			return cmp.Or(ctx.Err(), err)
		}
		if packs && len(a.Data) >= minPackedBytes {
			if packed := wholeEncoder().EncodeAll(a.Data, nil); len(packed) < len(a.Data) {
				a.Data, a.Compressor = packed, repb.Compressor_ZSTD
			}
		}
		a.Status = status.Convert(s.toStatus(ctx, err)).Proto()
		return nil
	})
	if err != nil {
		return nil, s.toStatus(ctx, err)
	}
	out := &repb.BatchReadBlobsResponse{Responses: answers}
	shorten(out, &out.Responses)
	return out, nil
}

// blobAnswer is the part of a batch's answer for one blob.
type blobAnswer interface {
	GetDigest() *repb.Digest
	GetStatus() *spb.Status
}

// shorten makes a batch's answer smaller if clients would not take it otherwise. It drops the texts of all errors but
// the first. If that is not enough, it answers only once for a blob that the batch names several times.
func shorten[A blobAnswer](whole proto.Message, answers *[]A) {
	if proto.Size(whole) <= clientMessageBytes {
		return
	}
	explained := false
	for _, a := range *answers {
		if failure := a.GetStatus(); failure != nil && explained {
			failure.Message = ""
		} else if failure != nil {
			explained = true
		}
	}
	if proto.Size(whole) <= clientMessageBytes {
		return
	}
	served := map[cas.Digest]bool{}
	*answers = slices.DeleteFunc(*answers, func(a A) bool {
		d, ok := cas.Digest{Hash: a.GetDigest().GetHash(), Size: a.GetDigest().GetSizeBytes()}, a.GetStatus() == nil
		again := ok && served[d]
		served[d] = served[d] || ok
		return again
	})
}
