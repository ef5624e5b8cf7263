package keys

import (
	"context"
	"errors"
	"os"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/dataformat"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
)

// connectAsCoordinators returns a connection for the key of --key, or else for each coordinator's key in the farm's
// directory. It leaves out removed coordinators and revoked keys, and fails if no key is left.
func connectAsCoordinators(ctx context.Context, call *connect.Call) (usable []*client.Farm, _ error) {
	dial := client.ConnectKey
	named := []string{call.Key}
	if call.Key == "" {
		dial = client.ConnectAs
		named = localKeyNames(call.Farm)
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

// localKeyNames returns the names of the coordinators' keys in a farm's directory. gavel up names each key after its
// coordinator. Any other directory has one key, with a fixed name.
func localKeyNames(farm string) (names []string) {
	single := []string{dataformat.MachineNode}
	at, err := logins.Locate(farm)
	if err != nil || at.Dir == "" {
		return single // connecting reports the error
	}
	file, err := at.Dir.Read()
	if err != nil {
		return single
	}
	for _, n := range file.Nodes {
		if _, err := os.Stat(at.Dir.Key(n.Name)); err == nil && n.Role == "coordinator" {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return single
	}
	return names
}

// checkCoordinator returns an error unless the connection's key may sign as a coordinator.
func checkCoordinator(ctx context.Context, f *client.Farm) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if coordinatorKeys(info)[build.AccountID(f.Signer().PublicPKIX())] == nil {
		return cli.Refused(errors.New("this key does not belong to a coordinator: nothing was signed. Run gavel keys vouch on a coordinator's machine first, and use the new key only with the line that the command prints"))
	}
	if _, err := f.Account(ctx); err != nil {
		return cli.NotDone("nothing was signed", err)
	}
	return nil
}

// coordinatorKeys returns the public keys of a farm's coordinators, by their ids.
func coordinatorKeys(info *gavelv1.InfoResponse) map[build.ID][]byte {
	members := map[build.ID][]byte{}
	for _, m := range info.Coordinators {
		members[build.AccountID(m.PublicKey)] = m.PublicKey
	}
	return members
}
