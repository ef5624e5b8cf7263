package load

import (
	"net"
	"slices"
	"sync/atomic"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"

	"gavel/cas/grpctuning"
)

// echo is a gRPC server that throws uploads away, and answers every download with what it was told. What it
// takes for a blob is the price of gRPC itself.
type echo struct {
	bspb.UnimplementedByteStreamServer
	*client
	server *grpc.Server
	blob   atomic.Pointer[[]byte]
}

// startEcho starts an echo in this process, with a client of it. Call stop at the end.
func startEcho() (*echo, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	e := &echo{server: grpc.NewServer(grpctuning.Server(true)...)}
	bspb.RegisterByteStreamServer(e.server, e)
	go func() { _ = e.server.Serve(l) }() // it ends with Stop
	if e.client, err = dial(l.Addr().String()); err != nil {
		e.server.Stop()
		return nil, err
	}
	return e, nil
}

func (e *echo) stop() {
	_ = e.conn.Close() // it has nothing to lose
	e.server.Stop()
}

// Write implements bspb.ByteStreamServer.
func (e *echo) Write(stream bspb.ByteStream_WriteServer) error {
	var messages grpctuning.Receiver
	defer messages.Release()
	for {
		m, err := messages.Write(stream)
		if err != nil {
			return err
		}
		if m.FinishWrite {
			return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: m.WriteOffset + int64(len(m.Data))})
		}
	}
}

// Read implements bspb.ByteStreamServer.
func (e *echo) Read(_ *bspb.ReadRequest, stream bspb.ByteStream_ReadServer) error {
	for part := range slices.Chunk(*e.blob.Load(), 64<<10) {
		if err := stream.Send(&bspb.ReadResponse{Data: part}); err != nil {
			return err
		}
	}
	return nil
}
