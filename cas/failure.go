package cas

import (
	"errors"
	"fmt"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// StoreError says that a store is full or does not work. Neither the blob nor the caller is at fault, so
// the caller should try again later or at another server. StoreError does not wrap its cause, so that the
// store's timeout is not mistaken for the caller's timeout.
type StoreError struct {
	Store string // the store's name
	Full  bool
	Why   string
}

func (e *StoreError) Error() string {
	if e.Full {
		return fmt.Sprintf("the store %s is full: %s", e.Store, e.Why)
	}
	return fmt.Sprintf("the store %s is unavailable: %s", e.Store, e.Why)
}

// storeReason marks the gRPC status of a StoreError.
const storeReason = "STORE_FAILED"

// GRPCStatus returns the code Unavailable, with a detail that StoreFailed recognises.
func (e *StoreError) GRPCStatus() *status.Status {
	s := status.New(codes.Unavailable, e.Error())
	if marked, err := s.WithDetails(&errdetails.ErrorInfo{Domain: "gavel", Reason: storeReason}); err == nil {
		return marked
	}
	return s
}

// StoreFailed reports whether err wraps a StoreError, either from this process or from a server.
func StoreFailed(err error) bool {
	with, ok := errors.AsType[interface {
		error
		GRPCStatus() *status.Status
	}](err)
	if !ok {
		return false
	}
	for _, d := range with.GRPCStatus().Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.Reason == storeReason {
			return true
		}
	}
	return false
}
