package keys

import (
	"context"
	"errors"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/logins/keychange"
	"gavel/raftfsm/build"
)

// connectAsCoordinators returns a connection for the key of --key, or else for each coordinator's key in the farm's
// directory. It leaves out removed coordinators and revoked keys, and fails if no key is left.
func connectAsCoordinators(ctx context.Context, call *connect.Call) (usable []*client.Farm, _ error) {
	dial := client.ConnectKey
	named := []string{call.Key}
	if call.Key == "" {
		dial = client.ConnectAs
		named = keychange.LocalKeyNames(call.Farm)
	}
	var refused error
	for _, key := range named {
		f, err := call.Keep(dial(ctx, call.Farm, key))
		if err != nil {
			return nil, err
		}
		if refused = checkCoordinator(ctx, f); refused == nil {
			usable = append(usable, f)
		}
	}
	if len(usable) == 0 {
		return nil, refused
	}
	return usable, nil
}

// checkCoordinator returns an error unless the connection's key may sign as a coordinator.
func checkCoordinator(ctx context.Context, f *client.Farm) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if keychange.CoordinatorKeys(info)[build.AccountID(f.Signer().PublicPKIX())] == nil {
		return cli.Refused(errors.New("this key does not belong to a coordinator: nothing was signed. Run gavel keys vouch on a coordinator's machine first, and use the new key only with the line that the command prints"))
	}
	if _, err := f.Account(ctx); err != nil {
		return cli.NotDone("nothing was signed", err)
	}
	return nil
}
