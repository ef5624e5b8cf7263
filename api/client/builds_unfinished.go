package client

import (
	"context"
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
)

// UnderWay returns the ids of all builds of this account that have no verdict yet, newest first. It leaves out challenges.
func (f *Farm) UnderWay(ctx context.Context) ([][32]byte, error) { return f.underWay(ctx, f.Farm()) }

func (f *Farm) underWay(ctx context.Context, farm gavelv1.FarmClient) ([][32]byte, error) {
	var ids [][32]byte
	seen := map[[32]byte]bool{}
	for skip := uint32(0); ; skip += ListedBuilds / 2 { // pages overlap, because settled builds may leave the list meanwhile
		list, err := farm.ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: ListedBuilds, Skip: skip})
		if err != nil {
			return nil, fmt.Errorf("asking for the farm's builds: %w", refusal.Plain(err))
		}
		me, err := f.self.accountFor(ctx, list.Builds...)
		if err != nil {
			return nil, err
		}
		for _, b := range list.Builds {
			if len(b.Id) != 32 || !me.owns(b) || b.Verdict != "" || b.Contest != nil {
				continue
			}
			if id := [32]byte(b.Id); !seen[id] {
				seen[id] = true
				ids = append(ids, id)
			}
		}
		if len(list.Builds) < ListedBuilds {
			return ids, nil
		}
	}
}
