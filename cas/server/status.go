package server

import (
	"context"
	"errors"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/scope"
)

// fail turns an error of the store into what its caller may know. Errors about
// the caller's request are told; others are logged, because they name paths.
func (s *Server) fail(ctx context.Context, err error) error {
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
	case errors.Is(err, scope.ErrDenied):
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
