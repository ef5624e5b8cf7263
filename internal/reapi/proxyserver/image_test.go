package proxyserver

import (
	"context"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/platform"
	"gavel/verify/attest"
)

var (
	toolsConfig = []byte(`{"config":{"Env":["CC=cc -D=1"]}}`)
	tools       = platform.Image{Root: "sha256:" + cas.Of(toolsConfig).Hash, Env: []attest.EnvVar{{Name: "CC", Value: "cc -D=1"}}, Bytes: 1234}
)

// registries pulls an image for two calls.
type registries struct {
	gavelv1.UnimplementedRegistriesServer
	calls atomic.Int32
}

func (r *registries) Resolve(context.Context, *gavelv1.ResolveImageRequest) (*gavelv1.ResolvedImage, error) {
	switch r.calls.Add(1) {
	case 1, 2:
		return &gavelv1.ResolvedImage{Pulling: true}, nil
	case 3:
		return &gavelv1.ResolvedImage{Digest: tools.Root, Env: []string{"CC=cc -D=1"}, Bytes: tools.Bytes}, nil
	}
	return nil, status.Error(codes.FailedPrecondition, "asked again")
}

func TestAProxyWaitsForAPullAndRemembersItsImage(t *testing.T) {
	onFarm(t, func(r *rig) {
		for range 1000 { // the rig's clock stands still
			if got, err := r.parts.Store.Image(r.Context(), "docker://tools:1"); err != nil || !reflect.DeepEqual(got, tools) {
				r.Fatalf("%+v, %v", got, err)
			}
		}
		time.Sleep(platform.ImagesRemembered)
		if _, err := r.parts.Store.Image(r.Context(), "docker://tools:1"); status.Code(err) != codes.FailedPrecondition {
			r.Errorf("after a while: %v", err)
		}
	})
}
