package market

import (
	"context"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

// This file prints a warning before a command leaves a pool with too few workers. It never stops that command, because
// a worker must always be able to leave, and a stolen key must always be revocable.

// timeout limits how long the query for the warning delays the command.
const timeout = 5 * time.Second

// WarnOfDeparture prints a warning for each pool that would have too few workers after the named worker's departure.
func WarnOfDeparture(ctx context.Context, f *client.Farm, term *cli.Terminal, name string, d build.Departure) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	losses, err := forecast(limited, f, d)
	if err != nil && ctx.Err() == nil {
		term.Say("warning: it is unknown whether the pools of %s keep enough workers: %v", name, refusal.Plain(err))
	}
	if d.Unstaked > 0 {
		name = "this stake of " + name
	}
	for _, loss := range losses {
		term.Say("warning: without %s, %s", name, loss)
	}
}

func forecast(ctx context.Context, f *client.Farm, d build.Departure) (losses []string, err error) {
	asked := &gavelv1.Departure{Worker: d.Worker[:], Unstaked: int64(d.Unstaked)}
	answer, err := f.Farm().Pools(ctx, &gavelv1.PoolsRequest{ReadsRules: uint32(build.NewestRules), Departure: asked})
	return answer.GetForecast().GetWarnings(), err
}
