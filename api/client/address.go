package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"gavel/api"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/internal/recoveries"
)

// toAddress connects to a farm of which this machine has no file. Whoever answers there must show
// that it is the farm that the key or gavel login names.
func toAddress(ctx context.Context, at *access.Place, named string) (*Farm, error) {
	text := named
	if text == "" {
		text = at.Key
	}
	if text == "" && at.LoginErr != nil {
		return nil, refusal.Because(at.LoginErr)
	}
	if text == "" {
		return nil, refusal.Malformed("which key speaks for you at %s? Set GAVEL_KEY to a line that `gavel keys export` printed, or log in with `gavel login %s`", at, at)
	}
	key, err := access.LoadKey(ctx, text)
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	cluster := cmp.Or(key.Cluster, at.Cluster, access.ClusterOfVariable())
	if cluster == [32]byte{} && at.LoginErr != nil {
		return nil, refusal.Because(at.LoginErr)
	}
	if cluster == [32]byte{} {
		return nil, refusal.Because(fmt.Errorf("the key in %s does not say which farm must answer at %s, so anybody could. Nothing was sent. "+
			"`gavel login %s --key %s --cluster ID` remembers it; `gavel cluster status` prints the ID where the farm is", key.File, at, at, key.File))
	}
	o := api.Options{Endpoints: at.Addresses, Signer: key, Cluster: cluster, ReadGenesis: access.ReadGenesis}
	kept := access.Keep(cluster)
	kept.Follow(&o, nil) // a user who cannot write there asks the farm each time
	o.Recoveries = func() [][32]byte { return append(recoveries.Accepted(), at.Recoveries...) }
	if err := reachable(ctx, o.Addresses()); err != nil {
		return nil, refusal.NoFarm(fmt.Errorf("no farm answers at %s (%w). Is the address right, and does the farm listen on it (`gavel up --listen`)?", at, err))
	}
	c, err := api.Dial(ctx, o)
	if errors.Is(err, api.ErrStranger) || api.Unaccepted(err) {
		return nil, refusal.Because(kept.Advise(fmt.Errorf("%w. Nothing was sent", err)))
	}
	if err != nil {
		return nil, refusal.NoFarm(kept.Advise(refusal.Plain(err)))
	}
	f := &Farm{Client: c, Dir: kept, File: &farmdir.File{Endpoints: at.Addresses}, lineLogKey: key.LogKey, account: key.ID, signer: key}
	if f.logKey = key.File + access.LogKeySuffix; strings.Contains(key.File, "://") {
		f.logKey = f.Dir.Node("log-" + hex.EncodeToString(key.ID[:8]))
		err = os.MkdirAll(string(f.Dir), 0o700)
	}
	return f, err
}
