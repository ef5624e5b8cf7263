package client

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
)

// listingFarm lists some builds, and counts the calls.
type listingFarm struct {
	gavelv1.FarmClient
	builds []*gavelv1.Build
	calls  int
}

func (l *listingFarm) ListBuilds(_ context.Context, in *gavelv1.ListBuildsRequest, _ ...grpc.CallOption) (*gavelv1.ListBuildsResponse, error) {
	l.calls++
	rest := l.builds[min(int(in.Skip), len(l.builds)):]
	return &gavelv1.ListBuildsResponse{Builds: rest[:min(int(in.Limit), len(rest))]}, nil
}

func TestAnotherAccountsBuildDoesNotHideAShortID(t *testing.T) {
	me := account{1}
	f, farm := &Farm{Dir: farmdir.Dir(t.TempDir()), self: rotated(me)}, new(listingFarm)
	for range 3 * ListedBuilds {
		farm.builds = append(farm.builds, &gavelv1.Build{Id: make([]byte, 32)})
	}
	copy(farm.builds[0].Id, "abcd1")
	own := farm.builds[ListedBuilds]
	copy(own.Id, "abcd2")
	own.Requester = me[:]
	if found, err := f.buildsWithPrefix(t.Context(), farm, "61626364"); err != nil || len(found) != 2 || farm.calls != 2 {
		t.Errorf("%d calls find %v, %v; want both builds with 2 calls", farm.calls, found, err)
	}
}
