// Package grpctuning has the settings with which gRPC moves blobs quickly. It never changes
// what is sent, so the other end may have any settings. Its buffers are kept for the next message without being cleared.
package grpctuning

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/resolver"
)

// bufferBytes is the most that one system call writes or reads. The flow-control windows keep gRPC's defaults. With
// large windows, a sender on a slow link would get no response for so long that it would drop the connection.
const bufferBytes = 128 << 10

// Server returns the options of a server.
func Server() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.WriteBufferSize(bufferBytes), grpc.ReadBufferSize(bufferBytes)}
}

// Client returns the dial options for fast blob transfers, followed by the given options.
func Client(others ...grpc.DialOption) []grpc.DialOption {
	return append([]grpc.DialOption{grpc.WithWriteBufferSize(bufferBytes), grpc.WithReadBufferSize(bufferBytes), grpc.WithResolvers(atEachDial{resolver.Get("passthrough")})}, others...)
}

// atEachDial is a gRPC resolver that lets the dialer resolve the host name at each dial. gRPC's default resolver caches
// an answer for at least 30 s, so a server that comes back at another address would be unreachable for that long.
type atEachDial struct{ resolver.Builder }

// Scheme implements resolver.Builder.
func (atEachDial) Scheme() string { return "dns" }

// Install replaces gRPC's buffer pool and protobuf codec in the whole program, so that a Receiver can reuse its
// buffer. gRPC's own pool clears 1 MiB for each message above 32 KiB. Call Install only in an init function.
func Install() {
	experimental.SetDefaultBufferPool(&pool)
	encoding.RegisterCodecV2(codec{encoding.GetCodecV2(proto.Name)})
}
