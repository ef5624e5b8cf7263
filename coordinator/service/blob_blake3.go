package service

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/frontend"
)

// Rename implements gavelv1.FarmServer. It translates between BLAKE3 and SHA-256 digests.
func (s *Server) Rename(ctx context.Context, in *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	account, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if !s.Known(account) {
		return nil, status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	}
	leave, err := s.pending.enter(account)
	if err != nil {
		return nil, err
	}
	defer leave()
	return s.RenameFor(ctx, account, in)
}

// RenameFor is like Rename, for a known account or one of its users. It translates an action's BLAKE3 digest to
// SHA-256, or a result's digests to BLAKE3. The caller must limit the number of concurrent calls.
func (s *Server) RenameFor(ctx context.Context, account [32]byte, in *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	view := s.Names.View(s.Blobs.View(account))
	if len(in.Result) > 0 {
		r := &repb.ActionResult{}
		if err := cas.Unmarshal(in.Result, r); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "the result cannot be read: %v", err)
		}
		r, err := view.Result(ctx, r)
		if err != nil {
			return nil, frontend.Untranslated(ctx, s.Log, err)
		}
		raw, err := proto.Marshal(r)
		return &gavelv1.RenameResponse{Result: raw}, err
	}
	d, err := cas.ParseDigest(in.Action)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid action digest: %v", err)
	}
	own, err := view.Action(ctx, d)
	if err != nil {
		return nil, frontend.Untranslated(ctx, s.Log, err)
	}
	return &gavelv1.RenameResponse{Action: own.String()}, nil
}
