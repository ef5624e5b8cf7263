package client

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
)

// forgetfulFarm drops its 100 newest builds after each page, as a farm does with settled ones.
type forgetfulFarm struct{ listingFarm }

func (f *forgetfulFarm) ListBuilds(ctx context.Context, in *gavelv1.ListBuildsRequest, _ ...grpc.CallOption) (*gavelv1.ListBuildsResponse, error) {
	list, err := f.listingFarm.ListBuilds(ctx, in)
	f.builds = f.builds[100:]
	return list, err
}

func TestUnderWayFindsEveryOwnBuildInALongHistory(t *testing.T) {
	me := account{1}
	f, farm := &Farm{self: rotated(me)}, new(forgetfulFarm)
	var want [][32]byte
	for i := range 5 * ListedBuilds {
		id := [32]byte{byte(i >> 8), byte(i)}
		b := &gavelv1.Build{Id: id[:], Requester: me[:]}
		switch i % 4 {
		case 0:
			b.Verdict = "agreed"
		case 1:
			b.Requester, b.Attempts = make([]byte, 32), []*gavelv1.Attempt{{WorkerId: me[:]}}
		case 2:
			b.Contest = &gavelv1.Contest{}
		default:
			want = append(want, id)
		}
		farm.builds = append(farm.builds, b)
	}
	if got, err := f.underWay(t.Context(), farm); err != nil || !slices.Equal(got, want) {
		t.Errorf("%d builds are under way (%v), want %d", len(got), err, len(want))
	}
}
