package client

import (
	"context"
	"fmt"

	"gavel/api/refusal"
	"gavel/raftfsm/build"
)

// Reinstate ends the named worker's suspension and clears the worker's penalty points. It needs the admin's key.
func (f *Farm) Reinstate(ctx context.Context, name string) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if !build.Rules(info.Rules).Has(build.RuleSuspension) {
		return refusal.Because(fmt.Errorf("there is no suspension to end: suspensions need version %d of the farm's rules, and this farm uses version %d", build.RuleSuspension.Since(), max(1, info.Rules)))
	}
	ids, err := f.workerIDs(ctx, name)
	if err != nil {
		return err
	}
	_, err = f.Do(ctx, build.TypeReinstate, &build.Reinstate{Worker: ids[0]})
	return err
}
