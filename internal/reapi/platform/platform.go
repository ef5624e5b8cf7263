// Package platform says what the platform of a client's action means on a farm: which image, which limits, which pool and
// which kind of machines. It stores nothing. A proxy and every coordinator find the same place for the same platform.
package platform

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Farm is what platforms mean on a farm at one time.
type Farm struct {
	Rules  build.Rules
	Images Images
}

// Of returns the platforms of a farm that has described itself.
func Of(info *gavelv1.InfoResponse, images Images) Farm {
	return Farm{Rules: build.Rules(info.Rules), Images: images}
}

// Place returns what a platform means. Errors wrap action.ErrMalformed or have a gRPC status.
func (f Farm) Place(_ context.Context, p *repb.Platform) (action.Place, error) {
	empty := &repb.Digest{Hash: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}
	raw, _ := proto.Marshal(&repb.Action{Platform: p, InputRootDigest: empty})
	command, _ := proto.Marshal(&repb.Command{Arguments: []string{"true"}})
	a, err := action.Foreign(raw, command)
	if err != nil {
		return action.Place{}, err
	}
	return action.Place{Root: a.Root, Limits: a.Limits, TimeoutMillis: action.ForeignTimeout, MaxTimeoutMillis: build.MaxTimeoutMillis}, nil
}
