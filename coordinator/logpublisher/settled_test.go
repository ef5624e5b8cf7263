package logpublisher

import (
	"fmt"
	"slices"
)

// listsAll checks that pages of any length have each build of the world once, the newest first.
func (f *farm) listsAll(n *node) {
	f.t.Helper()
	var want []ID
	for i := range f.world.Applied {
		for _, item := range f.world.Applied[i].Items {
			if item.Certified != nil {
				want = slices.Insert(want, 0, item.Certified.Build)
			}
		}
	}
	for _, limit := range []int{1, 7, len(want)} {
		var got []ID
		for before, more := uint64(0), true; more; more = before != 0 {
			page, older, err := n.Settled(before, limit)
			before = older
			if err != nil || len(page) == 0 || len(page) > limit {
				f.t.Fatalf("a page of %d has %d builds: %v", limit, len(page), err)
			}
			for _, t := range page {
				got = append(got, t.Build.ID)
			}
		}
		if !slices.Equal(got, want) {
			f.t.Errorf("pages of %d list %.4x, want %.4x", limit, got, want)
		}
	}
	for _, id := range want {
		if got, err := n.SettledIDs(fmt.Sprintf("%x", id)[:7], 5); err != nil || !slices.Equal(got, []ID{id}) {
			f.t.Errorf("the first digits of %x find %x, %v", id, got, err)
		}
	}
}
