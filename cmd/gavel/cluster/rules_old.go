package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/market"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
)

// errPrices says why only the admin switches a farm with prices.
var errPrices = errors.New("a switch changes the open leases and fines of a farm with prices")

// LeaveOldRules switches an upgraded private farm to the newest rules, if its own take no new builds. It needs the admin's
// key in dir. It tries until ctx ends, because other machines may be upgraded later.
func LeaveOldRules(ctx context.Context, dir farmdir.Dir, say func(format string, args ...any)) (switched bool) {
	admin := connectAsAdmin(ctx, dir)
	if admin == nil {
		return false
	}
	defer admin.Close()
	said := ""
	for pause := (retry.Backoff{First: 250 * time.Millisecond, Most: 5 * time.Second}); ; {
		if info, err := admin.Info(ctx); err == nil && info.Ready {
			refusal := buildterms.OldRulesRefusal(build.Rules(info.Rules))
			if refusal == "" {
				return false
			}
			if err = switchUnlessHarmful(ctx, admin, info); err == nil {
				say("the farm has switched from rules %d to rules %d", info.Rules, build.NewestRules)
				return true
			}
			if text := fmt.Sprintf("%s\ngavel up has not switched: %v", refusal, err); text != said && ctx.Err() == nil {
				said = text
				say("%s", text)
			}
			if errors.Is(err, errPrices) {
				return false
			}
		}
		if !pause.Pause(ctx) {
			return false
		}
	}
}

// connectAsAdmin waits until a coordinator answers. It returns nil if dir has no admin's key that works.
func connectAsAdmin(ctx context.Context, dir farmdir.Dir) *client.Farm {
	key := dir.Key(farmdir.KeyAdmin)
	if _, err := os.Stat(key); err != nil {
		return nil
	}
	for {
		admin, err := client.ConnectKey(ctx, string(dir), key)
		if err == nil {
			return admin
		}
		if !errors.Is(err, api.ErrNoCluster) || !retry.Pause(ctx, time.Second) {
			return nil
		}
	}
}

// switchUnlessHarmful switches to the newest rules, unless the farm has prices or a worker would lose work.
func switchUnlessHarmful(ctx context.Context, admin *client.Farm, info *gavelv1.InfoResponse) error {
	if slices.ContainsFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Lane != build.LaneHouse.String() }) {
		return errPrices
	}
	losers, err := market.Losers(ctx, admin, info, build.NewestRules)
	if err != nil {
		return fmt.Errorf("asking which workers would lose work: %w", err)
	}
	if len(losers) > 0 {
		return fmt.Errorf("%s would lose work, and gavel cluster rules says why", strings.Join(losers, ", "))
	}
	return switchRules(ctx, admin, build.NewestRules, "gavel up: the farm's rules took no new builds")
}
