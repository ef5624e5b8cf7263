package assured

import (
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
)

// Merged reads a stream of the service Answers to its end. It returns nothing of a stream that breaks.
func Merged(stream grpc.ServerStreamingClient[gavelv1.GivenBuilds]) (*gavelv1.GivenBuilds, error) {
	all := &gavelv1.GivenBuilds{}
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		proto.Merge(all, part)
	}
}
