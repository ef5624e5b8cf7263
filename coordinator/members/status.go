package members

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
)

// Status asks another coordinator for its status, and fails only if that coordinator does not answer now.
//
// After a failed dial, gRPC fails every call until it dials again, although the coordinator may have started meanwhile.
// Status then tries a new connection. If the coordinator is stopped, its machine refuses that at once. If the machine
// is off, Status may wait until ctx ends.
func (s *Set) Status(ctx context.Context, p Peer) (*gavelv1.NodeStatus, error) {
	answer, err := p.Node.Status(ctx, &gavelv1.StatusRequest{})
	if status.Code(err) != codes.Unavailable {
		return answer, err
	}
	conn, err := s.dial(p.Member)
	if err != nil {
		return nil, fmt.Errorf("connecting to coordinator %s: %w", p.Name, err)
	}
	defer conn.Close()
	return gavelv1.NewNodeClient(conn).Status(ctx, &gavelv1.StatusRequest{})
}
