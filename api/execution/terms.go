package execution

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// terms returns the terms under which an action is submitted. treeBytes is the size of its input tree.
func (s *Server) terms(ctx context.Context, info *gavelv1.InfoResponse, a *action.Action, treeBytes int64) (*build.Terms, error) {
	t, err := s.config.Terms(info, a)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	image, err := s.imageBytes(ctx, a.Root)
	if err != nil {
		return nil, err
	}
	t.ActionDigest, t.ActionBytes, t.InputBytes = a.Digest.Sum(), uint64(a.Digest.Size), uint64(treeBytes)+image
	return t, nil
}

// imageBytes returns the size of a root in the farm's store. It counts as input, because a worker may have to
// fetch it. An image that the store lacks has size 0, and the farm refuses the build unless the workers have it.
func (s *Server) imageBytes(ctx context.Context, root string) (uint64, error) {
	if !strings.HasPrefix(root, "sha256:") {
		return 0, nil
	}
	found, err := s.config.Farm.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: root})
	switch {
	case status.Code(err) == codes.NotFound:
		return 0, nil
	case err != nil:
		return 0, err
	case len(found.Images) != 1:
		return 0, status.Errorf(codes.Internal, "the farm answers with %d images for %s", len(found.Images), root)
	}
	return found.Images[0].Bytes, nil
}
