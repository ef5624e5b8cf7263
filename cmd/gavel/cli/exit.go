package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/dataformat"
)

// Exit is an error with an exit status. If Err is nil, no message is printed, because the command's output has already
// explained the failure.
type Exit struct {
	Code   int
	Err    error
	Manual bool // point at the manual
}

func (e *Exit) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit status %d", e.Code)
	}
	return e.Err.Error()
}

func (e *Exit) Unwrap() error { return e.Err }

// Usage returns the error for a wrong command line. It has exit status 2, and refers the user to the command's help.
func Usage(format string, args ...any) *Exit {
	return &Exit{Code: client.ExitUsage, Err: fmt.Errorf(format, args...), Manual: true}
}

// Refused returns the error of a command that is well-formed but cannot be carried out.
// Nothing was changed.
func Refused(err error) *Exit { return &Exit{Code: client.ExitUsage, Err: err} }

// Action adapts f to cobra's RunE. It rejects string flags with empty values, and converts f's error into an *Exit with
// the matching exit status.
func Action(f func(ctx context.Context, c *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if err := emptyFlag(c); err != nil {
			return err
		}
		err := f(c.Context(), c, args)
		var e *Exit
		if err == nil || errors.As(err, &e) {
			return err
		}
		if c.Context().Err() != nil && Interrupted(err) {
			return &Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted: %w", refusal.Plain(err))}
		}
		err = needsAdmin(c, err)
		var r *refusal.Error
		return &Exit{Code: StatusOf(err), Err: err, Manual: errors.As(err, &r) && r.Malformed}
	}
}

// emptyFlag refuses a flag with an empty value. Its value was probably a shell variable that
// is not set, and without this check the flag would have no effect.
func emptyFlag(c *cobra.Command) (err error) {
	c.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "string" && f.Value.String() == "" {
			err = Usage("--%s has an empty value: give it one, or leave the flag out", f.Name)
		}
	})
	return err
}

// StatusOf returns the exit status of an error.
func StatusOf(err error) int {
	if own, ok := errors.AsType[*Exit](err); ok {
		return own.Code
	}
	var byFarm *api.RefusedError
	var before *refusal.Error
	switch {
	case errors.Is(err, api.ErrNoCluster), cas.StoreFailed(err):
		return client.ExitNoFarm
	case errors.As(err, &before), errors.As(err, &byFarm), errors.Is(err, dataformat.ErrRefused):
		return client.ExitUsage
	}
	switch status.Code(err) {
	case codes.NotFound, codes.InvalidArgument, codes.Unauthenticated, codes.PermissionDenied:
		return client.ExitUsage // the farm refused before it did anything
	}
	return client.ExitFailed
}

// Interrupted reports whether err comes from a cancelled context or a cancelled gRPC call, as after Ctrl-C.
func Interrupted(err error) bool {
	return errors.Is(err, context.Canceled) || status.Code(err) == codes.Canceled
}

// NotDone returns the error for a failed request to the farm. The argument `what` begins the message, and is a phrase
// such as "nothing was changed". If it is unknown whether the farm accepted the request, the message says that instead.
func NotDone(what string, err error) error {
	if errors.Is(err, api.ErrOutcomeUnknown) {
		return &Exit{Code: client.ExitNoFarm, Err: errors.New("less than a majority of the farm's coordinators is running, so it is unknown whether the farm accepted the request. When the coordinators are back, check the result before you try again")}
	}
	return fmt.Errorf("%s: %w", what, refusal.Plain(err))
}

// Wants returns a cobra check that a command has exactly the named arguments. Its error names the first missing or
// surplus argument.
func Wants(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return Usage("%s is missing: %s", names[len(args)], c.UseLine())
		case len(args) > len(names):
			return Usage("%q is one argument too many. Usage: %s", args[len(names)], c.UseLine())
		}
		return nil
	}
}
