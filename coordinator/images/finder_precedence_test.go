package images

import (
	"errors"
	"strings"
	"testing"

	"gavel/internal/ociimage"
)

func TestAnotherCustomersImageNeedsItsDigest(t *testing.T) {
	r := newRig(t)
	ref, err := ociimage.ParseReference("debian")
	r.check(err)
	means := func(account [32]byte, root string) {
		t.Helper()
		r.Changed()
		if got, err := r.Known(t.Context(), account, "debian"); err != nil || got.Root != root {
			t.Fatalf("debian is %+v, %v; want %s", got, err, root)
		}
	}
	bobs, _ := r.add("debian", finderBob, "A=1")
	r.Changed()
	if got, err := r.Known(t.Context(), finderAlice, "debian"); err == nil || !strings.Contains(err.Error(), "account-2") || !strings.Contains(err.Error(), bobs) {
		t.Fatalf("for another customer, debian is %+v, %v", got, err)
	}
	r.finds(finderAlice, bobs, bobs)
	means(finderBob, bobs)

	// Stored only says that the registry is next, so this test asks no registry.
	r.check(r.Registry.Allow(t.Context(), ref.Registry, false))
	if got, err := r.Stored(finderAlice, ref); !errors.Is(err, ErrNotFound) || !got.pulls || !strings.Contains(err.Error(), "account-2") {
		t.Fatalf("with an allowed registry, debian is %+v, %v", got, err)
	}
	means(finderBob, bobs)

	r.check(r.Registry.Allow(t.Context(), ref.Registry, true))
	pulled, _ := r.add("other", finderAlice, "A=2")
	img, err := r.Registry.Find(pulled)
	r.check(err)
	r.check(r.Registry.PutPulled(t.Context(), ref, img, finderBob, func() error { return nil }))
	means(finderAlice, pulled)

	admins, _ := r.add("library/debian:latest", admin, "A=3")
	means(finderAlice, admins)
}

func TestAMembersImageComesBeforeARegistryThatTheNameOmits(t *testing.T) {
	r := newRig(t)
	members, _ := r.add("debian", member, "A=1")
	ref, err := ociimage.ParseReference("debian")
	r.check(err)
	r.check(r.Registry.Allow(t.Context(), ref.Registry, false))
	r.Registry.IsMember = nil // she was dropped
	if got, err := r.Stored(finderAlice, ref); err != nil || got.Root() != members || got.pulls {
		t.Errorf("debian is %+v, %v", got, err)
	}
}
