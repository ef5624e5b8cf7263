package refusal

import (
	"errors"
	"strings"

	"google.golang.org/grpc/status"

	"gavel/api"
)

// plainError wraps an error that contains a gRPC status. Its text omits gRPC's prefix before the status message.
type plainError struct {
	cause error
	said  statusError // the gRPC status error in the chain of `cause`; it may be `cause` itself
}

// statusError is an error that the farm returned over gRPC.
type statusError interface {
	error
	GRPCStatus() *status.Status
}

func (e *plainError) Error() string {
	return strings.Replace(e.cause.Error(), e.said.Error(), e.said.GRPCStatus().Message(), 1)
}

func (e *plainError) Unwrap() error { return e.cause }

// Plain removes the prefix "rpc error: code = … desc = " from the text of a farm's error. It returns other errors unchanged.
func Plain(err error) error {
	if err == nil || errors.Is(err, api.ErrNoCluster) {
		return err
	}
	if said, ok := errors.AsType[statusError](err); ok {
		return &plainError{err, said}
	}
	return err
}
