package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"gavel/api/refusal"
	"gavel/raftfsm/build"
)

// SetKind sets the machine kind of the named workers, or clears it if kind is empty. The call needs the admin's
// key, and changes all of the workers or none.
func (f *Farm) SetKind(ctx context.Context, kind string, names ...string) error {
	if len(names) > build.MaxKindWorkers {
		return refusal.Because(fmt.Errorf("%d workers were given, but one command accepts at most %d", len(names), build.MaxKindWorkers))
	}
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if !build.Rules(info.Rules).Has(build.RuleKinds) {
		return refusal.Because(fmt.Errorf("machine kinds need rules %d: switch the farm with gavel cluster rules newest", build.RuleKinds.Since()))
	}
	ids, err := f.workerIDs(ctx, names...)
	if err != nil {
		return err
	}
	_, err = f.Do(ctx, build.TypeKind, &build.SetKind{Kind: kind, Workers: ids})
	return err
}

func (f *Farm) workerIDs(ctx context.Context, names ...string) (ids []build.ID, _ error) {
	all, err := f.Workers(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(w *Worker) bool { return w.Name == name })
		if i < 0 {
			return nil, refusal.Because(fmt.Errorf("the farm has no worker %q: gavel worker list shows the registered workers", name))
		}
		id, err := hex.DecodeString(all[i].ID)
		if err != nil || len(id) != len(build.ID{}) {
			return nil, fmt.Errorf("the farm lists worker %q with the malformed id %q", name, all[i].ID)
		}
		ids = append(ids, build.ID(id))
	}
	return ids, nil
}

// SmallKind describes a pool that has too few machines of a worker's kind. A kind is a label that the admin gives to
// similar machines. The field Domains counts the independent operators or machines with that kind, and Needed is the
// required number. The pool gives workers of that kind no work that needs a stake.
type SmallKind struct {
	Pool    string `json:"pool"`
	Domain  string `json:"domain"` // the pool's unit of independence: operator or machine
	Domains uint32 `json:"domains"`
	Needed  uint32 `json:"needed"`
}
