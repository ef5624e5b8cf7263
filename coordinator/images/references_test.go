package images

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/ociimage"
	"gavel/internal/testkit/mirrortest"
)

func withManifest(by [32]byte, n int) *Image {
	img := sampleImage(by, "config", "layer")
	img.Manifests = []Manifest{{fmt.Sprintf("sha256:%064x", n), by}}
	return img
}

func TestNoAccountDisplacesAnothersManifest(t *testing.T) {
	r := open(t)
	put(t, r, "old", sampleImage(alice, "config", "layer"), alice) // as a release added it
	put(t, r, "old", withManifest(alice, 0), alice)
	for n := range maxAccountManifests + 1 {
		put(t, r, "bobs", withManifest(bob, 1+n), bob)
	}
	for n, want := range map[int]error{0: nil, 1: ErrNotFound, 2: nil, maxAccountManifests + 1: nil} {
		if _, err := r.ByDigest(withManifest(bob, n).Manifests[0].Digest); !errors.Is(err, want) {
			t.Errorf("manifest %d: %v", n, err)
		}
	}
}

func TestAnotherSpellingOfANameIsTaken(t *testing.T) {
	r := open(t)
	put(t, r, "library/debian", sampleImage(alice, "config"), alice)
	put(t, r, "debian:latest", sampleImage(alice, "config"), alice)
	if err := r.Put(t.Context(), "debian", sampleImage(bob, "other"), bob, false, isStored); !errors.Is(err, ErrTaken) {
		t.Error(err)
	}
	if err := r.Put(t.Context(), "docker://registry.example/app:1", sampleImage(bob, "other"), bob, true, isStored); !errors.Is(err, ociimage.ErrName) {
		t.Errorf("the name of a pulled tag: %v", err)
	}
}

// Each step is made at a node that has missed the step before.
func TestRegistriesPulledTagsAndManifestsAreMirrored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		all, nodes, ctx := []*Registry{open(t), open(t), open(t)}, mirrortest.New(t, 3), t.Context()
		for i, r := range all {
			check(r.Mirror(ctx, nodes[i].Mirror))
		}
		at := func(i int) *Registry {
			synctest.Wait()
			mirrortest.Without(nodes, (i+1)%3)
			check(all[i].Refresh(ctx))
			return all[i]
		}
		check(at(0).Allow(ctx, "registry.example", false))
		check(at(1).Allow(ctx, "other.example/team", false))
		check(at(2).Allow(ctx, "registry.example", true))
		if got, err := at(0).Allowed(); err != nil || !slices.Equal(got, []string{"other.example/team"}) {
			t.Errorf("allowed are %q, %v", got, err)
		}
		ref, err := ociimage.ParseReference("other.example/team/" + strings.Repeat("a", 200) + ":V1")
		check(err)
		check(at(1).PutPulled(ctx, ref, withManifest(alice, 1), alice, isStored))
		tagged, err := at(2).Tagged(ref)
		if err != nil || len(tagged) != 1 || !tagged[0].Pulled {
			t.Fatal(tagged, err)
		}
		img := tagged[0].Image
		put(t, at(0), ref.Name, withManifest(bob, 2), bob)
		time.Sleep(admission)
		_, err = at(2).Use(ctx, img.Root()) // it writes the record again
		check(err)
		for _, n := range []int{1, 2} {
			_, err := at(0).ByDigest(withManifest(bob, n).Manifests[0].Digest)
			check(err)
		}
	})
}
