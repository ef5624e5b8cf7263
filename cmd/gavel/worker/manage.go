package worker

import (
	"context"
	"errors"
	"fmt"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/market"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// manage drains, undrains or removes a worker with the admin's key. Call it after an attempt with the worker's own key
// has failed, and pass that attempt's error as notOwner.
//
// If Manage cannot connect as the admin, or cannot find the worker, it returns notOwner.
func manage(ctx context.Context, term *cli.Terminal, farm, key, name string, act build.ManageAct, wait bool, notOwner error) error {
	if errors.Is(notOwner, api.ErrNoCluster) {
		return notOwner
	}
	f, err := client.ConnectAdmin(ctx, farm, key)
	if err != nil {
		return notOwner
	}
	defer f.Close()
	id, err := f.WorkerID(ctx, name)
	if err != nil {
		return notOwner
	}
	if act != build.ManageUndrain {
		market.WarnOfDeparture(ctx, f, term, name, build.Departure{Worker: id})
	}
	if _, err := f.Do(ctx, build.TypeManage, &build.Manage{Worker: id, Act: act}); err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	switch {
	case act == build.ManageUndrain:
		term.Say("%s takes work again, unless it has drained itself", name)
		return nil
	case !wait:
		term.Say("%s takes no new work", name)
		return nil
	}
	if err := f.AwaitUnneeded(ctx, id, func(n int) { term.Say("%s is still needed for %s", name, words.Count(n, "build")) }); err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("stopped waiting. %s takes no new work and finishes its running builds", name)
		}
		return err
	}
	if act == build.ManageRemove {
		term.Say("%s is removed, and its name is free. Its process ends by itself, and a lent stake goes back to its sponsor", name)
	} else {
		term.Say("No build needs %s any more. You can stop its process", name)
	}
	return nil
}
