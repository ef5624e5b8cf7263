package frontend

import (
	"context"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// renamesAtOnce limits concurrent translations of digests between BLAKE3 and SHA-256. Each translation reads whole
// trees. A coordinator allows an account 64 concurrent calls, and the pipeline already uses 32.
const renamesAtOnce = 24

// ActionOf parses the action digest of a request, and reports whether the digest is BLAKE3.
func ActionOf(p *repb.Digest, f repb.DigestFunction_Value) (d cas.Digest, blake3 bool, err error) {
	if f != repb.DigestFunction_UNKNOWN && f != repb.DigestFunction_SHA256 && f != repb.DigestFunction_BLAKE3 {
		return d, false, status.Errorf(codes.InvalidArgument, "digest function %v is not supported: use SHA256 or BLAKE3", f)
	}
	if d, err = cas.FromProto(p); err != nil {
		return d, false, status.Errorf(codes.InvalidArgument, "invalid action digest: %v", err)
	}
	return d, f == repb.DigestFunction_BLAKE3, nil
}

func (n named) function() repb.DigestFunction_Value {
	if n.blake3 {
		return repb.DigestFunction_BLAKE3
	}
	return repb.DigestFunction_SHA256
}

// Untranslated converts an error from translating digests to a gRPC status. It logs internal details instead of sending
// them.
func Untranslated(ctx context.Context, log *slog.Logger, err error) error {
	if s := statusOf(err); s.Code() != codes.Internal {
		return s.Err()
	}
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	log.Error("translating digests between BLAKE3 and SHA-256 failed", "error", err)
	return status.Error(codes.Internal, "the farm cannot translate BLAKE3 digests; ask its operator")
}

// rename calls the session's Rename, which translates digests between BLAKE3 and SHA-256. At most renamesAtOnce calls run at a time.
func (s *Server) rename(ctx context.Context, session *Session, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	if err := s.renames.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.renames.Release(1)
	return session.Rename(ctx, q)
}
