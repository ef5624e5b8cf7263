package pipeline

import (
	"bytes"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/raftfsm/build"
)

// logs reads the output of an order's commands.
type logs struct {
	farm Farm
	key  *seal.PrivateKey
}

// follow implements Pipeline.ReadLog.
func (l *logs) follow(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error {
	var assignment []byte
	for chunk, err := range l.farm.ReadLog(ctx, id, true) {
		if err != nil {
			return err
		}
		if len(chunk.Lease) != len(id) {
			return status.Errorf(codes.Internal, "a log chunk's assignment id has %d bytes, want 32", len(chunk.Lease))
		}
		plain, err := seal.OpenLog(l.key, id, build.ID(chunk.Lease), chunk.Offset, chunk.Data)
		if err != nil {
			return status.Errorf(codes.Internal, "decrypting the build's log: %v", err)
		}
		anew := assignment != nil && !bytes.Equal(assignment, chunk.Lease)
		assignment = chunk.Lease
		if err := take(plain, anew); err != nil {
			return err
		}
	}
	return nil
}
