package assurancepb

import (
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// Merged reads a stream of the Answers service to its end, and merges its parts into one message. If the stream fails,
// it returns only the error.
func Merged[M any, P interface {
	*M
	proto.Message
}](stream grpc.ServerStreamingClient[M]) (P, error) {
	all := P(new(M))
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		proto.Merge(all, P(part))
	}
}
