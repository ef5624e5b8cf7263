package frontend

import (
	"context"
	"log/slog"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// renamesAtOnce bounds the actions and results that are renamed at the same time. Each reads whole trees, and an
// account may have 64 calls at a coordinator, of which the pipeline takes 24.
const renamesAtOnce = 24

// named is an action as its client names it.
type named struct {
	action cas.Digest
	blake3 bool // the name is by BLAKE3, and so are those in the action
}

// ActionOf reads the name of the action that a request is about.
func ActionOf(p *repb.Digest, f repb.DigestFunction_Value) (d cas.Digest, blake3 bool, err error) {
	if f != repb.DigestFunction_UNKNOWN && f != repb.DigestFunction_SHA256 && f != repb.DigestFunction_BLAKE3 {
		return d, false, status.Errorf(codes.InvalidArgument, "digest function %v is not offered, use SHA256 or BLAKE3", f)
	}
	if d, err = cas.FromProto(p); err != nil {
		return d, false, status.Errorf(codes.InvalidArgument, "action: %v", err)
	}
	return d, f == repb.DigestFunction_BLAKE3, nil
}

func (n named) function() repb.DigestFunction_Value {
	if n.blake3 {
		return repb.DigestFunction_BLAKE3
	}
	return repb.DigestFunction_SHA256
}

// namePrefix begins the names of operations. The name of the action follows, so that every process
// finds the action again.
const namePrefix, blake3Prefix = "operations/", "operations/blake3/"

// operation returns the name of the operation that executes the action.
func (n named) operation() string {
	if n.blake3 {
		return blake3Prefix + n.action.String()
	}
	return namePrefix + n.action.String()
}

func actionOf(operation string) (named, error) {
	digest, blake3 := strings.CutPrefix(operation, blake3Prefix)
	if !blake3 {
		digest = strings.TrimPrefix(operation, namePrefix)
	}
	d, err := cas.ParseDigest(digest)
	n := named{d, blake3}
	if err != nil || n.operation() != operation {
		return n, status.Errorf(codes.NotFound, "there is no operation %.100q", operation)
	}
	return n, nil
}

// Untranslated returns the status for an error of cas/names. What is not the client's to know is
// logged.
func Untranslated(ctx context.Context, log *slog.Logger, err error) error {
	if s := statusOf(err); s.Code() != codes.Internal {
		return s.Err()
	}
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	log.Error("translating names of blobs", "error", err)
	return status.Error(codes.Internal, "the farm cannot translate names by BLAKE3; ask its operator")
}

// rename calls the session's Rename when it is its turn.
func (s *Server) rename(ctx context.Context, session *Session, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	if err := s.renames.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.renames.Release(1)
	return session.Rename(ctx, q)
}
