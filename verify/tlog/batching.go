package tlog

import (
	"context"
	"encoding/binary"
	"net/url"
	"slices"
)

// severalPath is the endpoint at which Handler sends several files in one response, for a query such as path=A&path=B.
// Each file is sent as its length (lengthBytes bytes, big-endian) followed by its content. A length of 0 means that the
// file must be requested separately.
const (
	severalPath = "several"
	lengthBytes = 4
)

// Batching is a Source that fetches many files in one request, because in a browser a request costs more than checking
// a small file. Only the files announced with Expect are batched. Other files are read one by one, and so are all files
// if the server does not support batches. Batching is not safe for concurrent use.
type Batching struct {
	// Source reads from a server. It must accept a path with a query.
	Source Source

	expected []string
	fetched  map[string][]byte
	refused  bool // the server sends no batches
}

// Expect names the files that will be read next, in their order.
func (b *Batching) Expect(paths []string) { b.expected, b.fetched = paths, nil }

// Read implements Source.
func (b *Batching) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	if _, asked := b.fetched[path]; !asked && !b.refused {
		if first := slices.Index(b.expected, path); first >= 0 {
			end := min(first+maxSeveral, len(b.expected))
			b.fetched = b.fetch(ctx, b.expected[first:end])
			b.expected, b.refused = b.expected[end:], b.fetched == nil
		}
	}
	if content := b.fetched[path]; len(content) > 0 && int64(len(content)) <= limit {
		return content, nil
	}
	return b.Source.Read(ctx, path, limit)
}

// fetch returns files by path, or nil if the server's answer is not a batch of them.
func (b *Batching) fetch(ctx context.Context, paths []string) map[string][]byte {
	rest, err := b.Source.Read(ctx, severalPath+"?"+url.Values{"path": paths}.Encode(), maxSeveral*(lengthBytes+maxSmallBytes))
	if err != nil {
		return nil
	}
	files := map[string][]byte{}
	for _, path := range paths {
		if len(rest) < lengthBytes {
			return nil
		}
		end := lengthBytes + int64(binary.BigEndian.Uint32(rest))
		if end > int64(len(rest)) {
			return nil
		}
		files[path], rest = rest[lengthBytes:end:end], rest[end:]
	}
	if len(rest) > 0 {
		return nil
	}
	return files
}
