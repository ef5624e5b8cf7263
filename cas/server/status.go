package server

import (
	"context"
	"errors"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/visibility"
)

// toStatus converts an error of the store to a gRPC status. An error about the caller's request keeps its text. Other
// errors are logged and replaced by a general message, because they contain paths.
func (s *Server) toStatus(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	code := codes.OK
	switch {
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	case errors.Is(err, cas.ErrNotFound):
		code = codes.NotFound
	case errors.Is(err, cas.ErrDigestMismatch), errors.Is(err, cas.ErrTooLarge), errors.Is(err, cas.ErrMalformed):
		code = codes.InvalidArgument
	case errors.Is(err, visibility.ErrDenied):
		code = codes.PermissionDenied
	}
	if code != codes.OK {
		return status.Error(code, err.Error())
	}
	if _, ok := status.FromError(err); ok {
		return err // made by this package, or by Access for its caller
	}
	s.config.Log.ErrorContext(ctx, "blob store failed", "error", err)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return status.Error(codes.ResourceExhausted, "the farm's blob store is full; ask its operator")
	}
	return status.Error(codes.Internal, "the farm's blob store failed; try again, and ask its operator if the error persists")
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}
