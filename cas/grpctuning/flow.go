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

// bufferBytes is the most that one system call writes or reads.
const bufferBytes = 128 << 10

// loopbackWindow is the flow-control window between processes of one machine. By default gRPC fits a window to the
// line, and follows nearly every message with a ping to measure it. That doubles the wake-ups of a small call.
//
// Other connections keep the default, because no fixed window suits both a distant line and a slow one. On a slow line
// the sender would get no response for so long that it would drop the connection.
const loopbackWindow = 4 << 20

// Server returns the options of a server. loopback says that it listens only on a loopback address.
func Server(loopback bool) []grpc.ServerOption {
	options := []grpc.ServerOption{grpc.WriteBufferSize(bufferBytes), grpc.ReadBufferSize(bufferBytes)}
	if loopback {
		options = append(options, grpc.StaticStreamWindowSize(loopbackWindow), grpc.StaticConnWindowSize(loopbackWindow))
	}
	return options
}

// Client returns the dial options for fast blob transfers, followed by the given options. loopback says that the
// server has a loopback address.
func Client(loopback bool, others ...grpc.DialOption) []grpc.DialOption {
	options := []grpc.DialOption{grpc.WithWriteBufferSize(bufferBytes), grpc.WithReadBufferSize(bufferBytes), grpc.WithResolvers(atEachDial{resolver.Get("passthrough")})}
	if loopback {
		options = append(options, grpc.WithStaticStreamWindowSize(loopbackWindow), grpc.WithStaticConnWindowSize(loopbackWindow))
	}
	return append(options, others...)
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
