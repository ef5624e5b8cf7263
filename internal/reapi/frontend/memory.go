package frontend

import (
	"bytes"
	"io"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/cas"
	"gavel/cas/compression"
	"gavel/internal/base/caches"
	"gavel/internal/store/memcache"
)

const (
	// offeredFor is how long after Memory.Offer a client can download a blob from memory. Clients fetch outputs right after they get a result.
	offeredFor = 5 * time.Second
	// maxOffered limits the number of blobs that are offered for download at one time.
	maxOffered = 1 << 14
	// minHeldBytes is how many bytes of blobs stay in memory even if they are unused.
	minHeldBytes = 2 << 20
)

// Memory caches the small blobs that have passed through a proxy, so that the pipeline reads them without a round trip to the farm. A
// client's download is served from Memory only once, and only just after the farm has sent or accepted the blob (see Offer). All other
// downloads go to the farm, so that the client notices if the farm has lost the blob. A proxy without a pipeline has a nil Memory.
type Memory struct {
	*memcache.Blobs
	offered caches.LRU[cas.Digest, time.Time]
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	offered := caches.NewLRU[cas.Digest, time.Time](maxOffered)
	return &Memory{memcache.NewShrinking(minHeldBytes), offered}
}

// Serves makes m the cache of the proxy in server s. Call it before s starts serving.
func (m *Memory) Serves(s *Server) { s.memory = m }

// Offer caches blobs that the farm has just sent or accepted. Each may be served from memory for one download.
func (m *Memory) Offer(blobs ...[]byte) {
	m.Add(blobs...)
	for _, raw := range blobs {
		m.offered.Add(cas.Of(raw), time.Now())
	}
	for _, at, ok := m.offered.GetOldest(); ok && time.Since(at) > offeredFor; _, at, ok = m.offered.GetOldest() {
		m.offered.RemoveOldest()
	}
}

// inMainStore reports whether r names a blob by SHA-256 in the farm's main store. Blobs of images are in a separate store.
func inMainStore(r cas.Resource) bool {
	return !r.Blake3 && r.Instance != api.ImagesInstance
}

// covers reports whether m can cache the blob r.
func (m *Memory) covers(r cas.Resource) bool {
	return m != nil && inMainStore(r) && r.Digest.Size <= memcache.MaxBlobBytes
}

// take returns a blob that was recently passed to Offer. It succeeds only once for each offer.
func (m *Memory) take(r cas.Resource) ([]byte, bool) {
	if !m.covers(r) {
		return nil, false
	}
	if at, ok := m.offered.Peek(r.Digest); !ok || !m.offered.Remove(r.Digest) || time.Since(at) > offeredFor {
		return nil, false
	}
	return m.Get(r.Digest)
}

// uploaded caches a blob that a client has uploaded and the farm has accepted. Unlike Offer, it does not offer the blob for download.
func (m *Memory) uploaded(r cas.Resource, data []byte, zstd bool) {
	if !m.covers(r) {
		return
	}
	if zstd {
		plain, err := compression.Unpack(bytes.NewReader(data))
		if err != nil {
			return
		}
		defer plain.Close()
		data, _ = io.ReadAll(io.LimitReader(plain, r.Digest.Size)) // after an error, data is too short and is not cached
	}
	if int64(len(data)) == r.Digest.Size {
		m.Add(data)
	}
}

// upload collects the data of a ByteStream write for Memory. It stops collecting if the blob is too large to cache.
type upload struct {
	name cas.Resource
	zstd bool
	data []byte
}

func (u *upload) add(m *Memory, q *bspb.WriteRequest) {
	if u.data == nil && q.ResourceName != "" {
		var plain string
		plain, u.zstd = cas.PlainName(q.ResourceName)
		u.name, _ = cas.ParseWriteName(plain) // an invalid name needs no check here: the farm refuses it
	}
	if m.covers(u.name) && len(u.data) <= memcache.MaxBlobBytes {
		u.data = append(u.data, q.Data...)
	}
}

// inBatch returns the cas.Resource for one digest of a batch request. Any digest function except SHA-256 counts as BLAKE3.
func inBatch(instance string, by repb.DigestFunction_Value, d *repb.Digest) cas.Resource {
	return cas.Resource{Instance: instance, Blake3: by != repb.DigestFunction_UNKNOWN && by != repb.DigestFunction_SHA256, Digest: cas.Digest{Hash: d.GetHash(), Size: d.GetSizeBytes()}}
}

// batch answers a batch read from memory if all its blobs are offered. Otherwise it returns nil.
func (m *Memory) batch(q *repb.BatchReadBlobsRequest) *repb.BatchReadBlobsResponse {
	out, room := new(repb.BatchReadBlobsResponse), int64(cas.MaxBatchBytes)
	for _, d := range q.Digests {
		name := inBatch(q.InstanceName, q.DigestFunction, d)
		raw, ok := m.take(name)
		if room -= cas.BatchCost(name.Digest); !ok || room < 0 {
			return nil
		}
		out.Responses = append(out.Responses, &repb.BatchReadBlobsResponse_Response{Digest: d, Data: raw, Status: status.New(codes.OK, "").Proto()})
	}
	if len(out.Responses) == 0 {
		return nil
	}
	return out
}

// read serves a ByteStream read from memory if the blob is offered.
func (m *Memory) read(d download) (taken bool, err error) {
	raw, ok := m.take(d.blob)
	if !ok {
		return false, nil
	}
	return true, d.send(raw)
}
