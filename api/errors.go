package api

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/raftfsm/build"
)

var (
	// ErrNoCluster says that no coordinator answered, or that the cluster has no leader. Try again when the farm
	// is running.
	ErrNoCluster = errors.New("no coordinator of this farm answers")
	// ErrOutcomeUnknown says that a command may or may not have been applied. Repeat the command with the same
	// request id, or check whether the state has changed.
	ErrOutcomeUnknown = errors.New("outcome unknown")
)

// Unaccepted reports whether err says that the farm went through a disaster recovery that the caller has not accepted in
// Options.Recoveries. In that case the client has sent nothing but an Info request.
func Unaccepted(err error) bool { return errors.As(err, new(*build.UnacceptedError)) }

// RefusedError says that the farm refused a command. The command changed nothing.
type RefusedError struct {
	Code   build.Code
	Detail string // a human-readable reason
}

func (e *RefusedError) Error() string {
	if e.Detail == "" {
		return fmt.Sprintf("the farm refused (code %d)", e.Code)
	}
	return e.Detail
}

// retryable reports whether another coordinator, or the same one later, may serve the call.
// Unavailable comes from a node that cannot be reached. Aborted comes from a node that has
// no leader, or that lost its leader during the call.
func retryable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.Aborted:
		return true
	}
	return false
}
