package market

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/verify/market"
)

// PoolCheck is the result of one check of gavel pool verify.
type PoolCheck struct {
	What   string `json:"what"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}

func poolVerifyCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "verify NAME",
		Short: "compute again what a pool's market decided last",
		Long: `Computes again what a pool's market decided last, and compares it with the
farm's record.

  gavel pool verify burst --farm farm

On this machine it checks:
  - that each draw is signed with the coordinators' group key
  - for a rate pool, that each standing rate is the one that was sealed (gavel
    verify checks what a build was paid)
  - for a batch pool, the order of equal prices, and every payment of the epoch
  - for a lease pool, when the auction closed, who won it, and which worker the
    winner got
  - for a lottery pool, whose tickets were drawn
The record and the group key come from the farm. To check the farm's honesty on
another day, keep both now.

Exit status: 0 if everything is as recorded, 3 if anything differs.`,
		Args: cli.Wants("NAME"),
	}, connect.Requester, "print each check as JSON: what was checked, whether it is as recorded, and details", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		checks, err := verifyPool(ctx, f, call.Args[0])
		if err != nil {
			return err
		}
		if call.JSON {
			err = json.NewEncoder(call.Term.Out).Encode(checks)
		} else {
			writeChecks(call.Term, call.Args[0], checks)
		}
		for _, x := range checks {
			if !x.OK {
				return errors.Join(err, &cli.Exit{Code: client.ExitUnverified, Err: fmt.Errorf("pool %s: %s: %s", call.Args[0], x.What, x.Detail)})
			}
		}
		return err
	}))
}

// verifyPool recomputes the outcomes in a pool's market, and returns the result of each check.
func verifyPool(ctx context.Context, f *client.Farm, name string) ([]PoolCheck, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, err
	}
	keys, cluster, err := groupsOf(info)
	if err != nil {
		return nil, err
	}
	views, err := ReadPools(ctx, f, name)
	if err != nil {
		return nil, err
	}
	out := []PoolCheck{}
	for _, x := range market.Verify(cluster, keys, &views[0].rules, &views[0].Market) {
		out = append(out, PoolCheck{What: x.What, OK: x.OK, Detail: x.Detail})
	}
	return out, nil
}

// groupsOf returns the coordinators' group keys, with which random draws are verified, and the cluster's id. The
// current key comes first.
func groupsOf(info *gavelv1.InfoResponse) (keys []beacon.GroupKey, cluster build.ID, err error) {
	for _, raw := range append([][]byte{info.GroupKey}, info.FormerGroupKeys...) {
		var key beacon.GroupKey
		if len(raw) != len(key) || len(info.Cluster) != len(cluster) {
			return nil, cluster, errors.New("the farm has no group key: its coordinators have not generated one yet")
		}
		copy(key[:], raw)
		keys = append(keys, key)
	}
	copy(cluster[:], info.Cluster)
	return keys, cluster, nil
}

func writeChecks(term *cli.Terminal, pool string, checks []PoolCheck) {
	if len(checks) == 0 {
		term.Print("pool %s has decided nothing yet, so there is nothing to check", pool)
	}
	for _, x := range checks {
		mark := "ok   "
		if !x.OK {
			mark = "WRONG"
		}
		term.Print("%s  %s: %s", mark, x.What, x.Detail)
	}
}
