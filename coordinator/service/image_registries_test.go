package service

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/ociimage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func TestAClientCannotMakeADigestNameItsImage(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	honest, other := imageRequest(t, f.requester, "tools:1", "honest"), imageRequest(t, f.stranger, "other", "other")
	manifest := fmt.Appendf(nil, `{"config":{"digest":%q}}`, honest.Digest)
	honest.Manifests, other.Manifests = [][]byte{manifest}, [][]byte{manifest}
	resolve := func() (*gavelv1.ResolvedImage, error) {
		return gavelv1.NewRegistriesClient(f.requester.CASConn()).Resolve(ctx, &gavelv1.ResolveImageRequest{Name: "docker://tools@sha256:" + cas.Of(manifest).Hash})
	}
	_, err := f.stranger.Farm().PutImage(ctx, other)
	check(t, err)
	_, err = resolve()
	wantCode(t, err, codes.FailedPrecondition, "gavel image add")
	_, err = f.requester.Farm().PutImage(ctx, honest)
	check(t, err)
	if got, err := resolve(); got.GetDigest() != honest.Digest {
		t.Errorf("%v, %v", got, err)
	}
	other.Manifests = slices.Repeat(other.Manifests, ociimage.MaxManifests+1)
	_, err = f.stranger.Farm().PutImage(ctx, other)
	wantCode(t, err, codes.InvalidArgument, "manifests")
}

// Public images have variables such as GPG_KEY, and a client cannot take them out of its actions.
func TestAnImagesOwnVariableIsNoSecret(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	config := []byte(`{"os":"linux","architecture":"amd64","config":{"Env":["GPG_KEY=public"]}}`)
	d := cas.Of(config)
	check(t, f.requester.imageBlobs.Put(ctx, d, bytes.NewReader(config)))
	img, err := f.requester.Farm().PutImage(ctx, &gavelv1.PutImageRequest{Name: "python", Digest: "sha256:" + d.Hash, ConfigBytes: uint64(d.Size)})
	check(t, err)
	stored, err := f.server.Blobs.images.Find(img.Digest)
	check(t, err)
	for value, refused := range map[string]bool{"public": false, "another": true} {
		p := newProject(t, "x", attest.EnvVar{Name: "GPG_KEY", Value: value})
		terms := p.terms("spot")
		got := matchTerms(&terms, f.server.Blobs.withoutImageEnv(ctx, &p.action, stored), int64(p.bytes), build.LaneSpot)
		if strings.Contains(got.Detail, "GPG_KEY") != refused || (got.Code != build.Done) != refused {
			t.Errorf("GPG_KEY=%s: %+v", value, got)
		}
	}
}
