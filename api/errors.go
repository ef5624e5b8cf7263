package api

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/raftfsm/build"
)

var (
	// ErrNoCluster says that no coordinator answered, or none that has a leader. Try again
	// when the farm runs.
	ErrNoCluster = errors.New("no coordinator of this farm answers")
	// ErrOutcomeUnknown says that a command may or may not have been applied.
	// Repeat it with the same request id, or look at the state it would change.
	ErrOutcomeUnknown = errors.New("outcome unknown")
)

// Unaccepted reports whether an error says that the farm was recovered, and that the recovery's id is not
// among Options.Recoveries. Nothing but a question was sent.
func Unaccepted(err error) bool { return errors.As(err, new(*build.UnacceptedError)) }

// RefusedError is a command that the farm refused: nothing was changed by it.
type RefusedError struct {
	Code   build.Code
	Detail string // a sentence for a person
}

func (e *RefusedError) Error() string {
	if e.Detail == "" {
		return fmt.Sprintf("the farm refused (code %d)", e.Code)
	}
	return e.Detail
}

// retryable says whether another coordinator, or the same one later, may serve the call.
// Unavailable comes from a node that cannot be reached. Aborted comes from a node that has
// no leader, or that lost its leader during the call.
func retryable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.Aborted:
		return true
	}
	return false
}
