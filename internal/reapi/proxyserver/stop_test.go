package proxyserver

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
)

// keyFarm answers the questions of a keyWatch.
type keyFarm struct {
	gavelv1.FarmClient
	self             *gavelv1.SelfResponse
	selfErr, keysErr error
}

func (f keyFarm) Self(context.Context, *gavelv1.SelfRequest, ...grpc.CallOption) (*gavelv1.SelfResponse, error) {
	return f.self, f.selfErr
}

func (f keyFarm) Keys(context.Context, *gavelv1.KeysRequest, ...grpc.CallOption) (*gavelv1.KeysResponse, error) {
	return nil, f.keysErr
}

func TestAProxyEndsOnlyForALastingReason(t *testing.T) {
	refused := status.Error(codes.Unauthenticated, "no")
	for what, c := range map[string]struct {
		farm       keyFarm
		hadAccount bool
		want       error
	}{
		"a valid key":       {keyFarm{self: &gavelv1.SelfResponse{Known: true}}, true, nil},
		"no account yet":    {keyFarm{self: &gavelv1.SelfResponse{}}, false, nil},
		"no network":        {keyFarm{selfErr: status.Error(codes.Unavailable, "no")}, true, nil},
		"a wrong clock":     {keyFarm{selfErr: refused, keysErr: refused}, true, nil},
		"a revoked key":     {keyFarm{selfErr: refused}, true, ErrKeyRefused},
		"a closed account":  {keyFarm{self: &gavelv1.SelfResponse{}}, true, ErrKeyRefused},
		"a job that's over": {keyFarm{self: &gavelv1.SelfResponse{Known: true, JobEnded: true}}, true, errJobEnded},
	} {
		if err := (&keyWatch{c.farm, c.hadAccount}).check(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", what, err, c.want)
		}
	}
}
