package refusal

import (
	"errors"
	"strings"

	"google.golang.org/grpc/status"

	"gavel/api"
)

// plainError replaces the text of a gRPC status in an error by the message in the status.
type plainError struct {
	cause error
	said  statusError // of the cause, or wrapped in it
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

// Plain removes the gRPC prefix from the text of a farm's error. It returns other errors unchanged.
func Plain(err error) error {
	if err == nil || errors.Is(err, api.ErrNoCluster) {
		return err
	}
	var said statusError
	if errors.As(err, &said) {
		return &plainError{err, said}
	}
	return err
}
