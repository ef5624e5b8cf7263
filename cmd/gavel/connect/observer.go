package connect

import (
	"context"
	"os"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/dataformat"
	"gavel/internal/logins"
)

// Observer is the Role of commands that only read the farm's status. It also works in the directory of a
// coordinator that joined later, which has no requester's key.
var Observer = Role{KeyFlag: cli.KeyFlag, Dial: DialObserver}

// DialObserver connects to a farm to read its status. If no key is given and the farm's directory has no requester, as on a
// coordinator that joined later, it uses that coordinator's key.
func DialObserver(ctx context.Context, farm, key string) (*client.Farm, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	if at.Dir != "" && key == "" && os.Getenv(logins.KeyVariable) == "" {
		if file, err := at.Dir.Read(); err == nil && file.Requester.Key == "" {
			key = at.Dir.Key(dataformat.MachineNode)
		}
	}
	return client.ConnectAt(ctx, at, key)
}
