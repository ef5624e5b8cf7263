package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"gavel/api"
	"gavel/api/refusal"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

// connectToAddress connects to a farm by its address, without a farm directory. `named` is the key to use; "" means the key that gavel login
// saved. The server must prove that it belongs to the expected farm, whose id comes from the key, from gavel login or from the environment.
func connectToAddress(ctx context.Context, at *logins.Place, named string) (*Farm, error) {
	text := named
	if text == "" {
		text = at.Key
	}
	if text == "" && at.LoginErr != nil {
		return nil, refusal.Because(at.LoginErr)
	}
	if text == "" {
		return nil, refusal.Malformed("no key is set for the farm at %s. Set GAVEL_KEY to a line that `gavel keys export` printed, or log in with `gavel login %s`", at, at)
	}
	key, err := logins.LoadKey(ctx, text)
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	cluster := cmp.Or(key.Cluster, at.Cluster, logins.ClusterOfVariable())
	if cluster == [32]byte{} && at.LoginErr != nil {
		return nil, refusal.Because(at.LoginErr)
	}
	if cluster == [32]byte{} {
		return nil, refusal.Because(fmt.Errorf("the key in %s has no farm id, so gavel cannot check the identity of the server at %s. Nothing was sent. Run `gavel "+
			"login %s --key %s --cluster ID`. To find the ID, run `gavel cluster status` on the farm's machine", key.File, at, at, key.File))
	}
	o := api.Options{Endpoints: at.Addresses, Signer: key, Cluster: cluster, ReadGenesis: logins.ReadGenesis, NoProxy: at.NoProxy}
	kept := logins.Keep(cluster)
	kept.Follow(&o, nil) // if the rosters cannot be saved, the client asks the farm for them each time
	o.Recoveries = func() [][32]byte { return append(recoveryids.Accepted(), at.Recoveries...) }
	if err := awaitReachable(ctx, &o); err != nil {
		return nil, refusal.NoFarm(fmt.Errorf("no farm answers at %s (%w). Is the address right, and does the farm listen on that address (`gavel up --listen`)? If the farm has moved, give its new address to `gavel login`, or on a worker's machine to `gavel up --join`", strings.Join(at.Addresses, ","), err))
	}
	c, err := api.Dial(ctx, o)
	if errors.Is(err, api.ErrStranger) || api.Unaccepted(err) {
		return nil, refusal.Because(kept.Advise(fmt.Errorf("%w. Nothing was sent", err)))
	}
	if err != nil {
		return nil, refusal.NoFarm(kept.Advise(refusal.Plain(err)))
	}
	f := &Farm{Client: c, Dir: kept, File: &farmdir.File{Endpoints: at.Addresses}, lineLogKey: key.LogKey, self: identity{key.ID, c.Account}, signer: key}
	f.logKey = key.File + logins.LogKeySuffix
	if strings.Contains(key.File, "://") {
		f.logKey = kmsLogKey(kept, key.ID)
		if err := os.MkdirAll(string(f.Dir), 0o700); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return f, nil
}
