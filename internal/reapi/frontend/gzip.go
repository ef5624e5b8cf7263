package frontend

import (
	"io"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/gzip"
)

// inflatingAtOnce limits concurrent decompressions. A small compressed message can grow to gRPC's size limit, and this happens before its
// sender is authenticated. The decoding that follows costs as much as for any message of that size.
const inflatingAtOnce = 4

// Siso can compress its calls with gzip. The compressor is registered in init, because gRPC's registry is global.
func init() {
	encoding.RegisterCompressor(boundedGzip{encoding.GetCompressor(gzip.Name), make(chan struct{}, inflatingAtOnce)})
}

type boundedGzip struct {
	encoding.Compressor
	turns chan struct{}
}

// Decompress implements encoding.Compressor. It waits for a slot. A slow sender cannot hold one, because gRPC already has the whole message.
func (g boundedGzip) Decompress(from io.Reader) (io.Reader, error) {
	g.turns <- struct{}{}
	plain, err := g.Compressor.Decompress(from)
	if err != nil {
		<-g.turns
		return nil, err
	}
	return inflating{plain, g.turns}, nil
}

type inflating struct {
	io.Reader
	turns chan struct{}
}

// Close frees the decompression slot. gRPC calls it once.
func (i inflating) Close() error {
	<-i.turns
	if c, ok := i.Reader.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
