package execution

import (
	"context"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func someUser(n byte) User { return User{ID: [32]byte{n}, Blobs: struct{ UserBlobs }{}} }

func TestAUserFollowsOnlyTheirOwnBuilds(t *testing.T) {
	first, second := someUser(1), someUser(2)
	alone, shift := [32]byte{7}, [32]byte{8}
	s := &Server{jobs: map[jobKey]*job{{first.ID, "a"}: {build: alone}, {first.ID, "b"}: {build: shift, shared: true}}}
	for name, c := range map[string]struct{ got, want bool }{
		"the own build":    {s.mayFollow(first, alone), true},
		"another's build":  {s.mayFollow(second, alone), false},
		"a shift":          {s.mayFollow(first, shift), false},
		"the key's holder": {s.mayFollow(User{}, shift), true},
	} {
		if c.got != c.want {
			t.Errorf("%s: %v", name, c.got)
		}
	}
}

// failingNear is a coordinator whose own action cache fails.
type failingNear struct{ Near }

func (failingNear) GetActionResult(context.Context, *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	return nil, status.Error(codes.Unavailable, "the disk fails")
}

// accountsCache has a result of every action.
type accountsCache struct{ repb.ActionCacheClient }

func (accountsCache) GetActionResult(context.Context, *repb.GetActionResultRequest, ...grpc.CallOption) (*repb.ActionResult, error) {
	return &repb.ActionResult{}, nil
}

func TestAUserNeverAsksTheCacheAsTheAccount(t *testing.T) {
	s := &Server{config: Config{Near: failingNear{}}, cache: accountsCache{}}
	if _, err := s.lookUp(t.Context(), &repb.GetActionResultRequest{}); err != nil {
		t.Errorf("the account: %v", err)
	}
	if _, err := s.lookUp(someUser(1).In(t.Context()), &repb.GetActionResultRequest{}); err == nil {
		t.Error("a user gets the account's result")
	}
}
