package images

import (
	"errors"
	"strings"
	"testing"

	"gavel/internal/ociimage"
)

// withMembers returns a registry whose members are the accounts in the returned set.
func withMembers(t *testing.T) (*Registry, map[[32]byte]bool) {
	r, members := open(t), map[[32]byte]bool{}
	r.IsMember = func(account [32]byte) bool { return members[account] }
	return r, members
}

// wantKept checks that alice, who is no member now, can change nothing about her image tools:latest.
func wantKept(t *testing.T, r *Registry) {
	t.Helper()
	_, err := r.Unname(t.Context(), "tools:latest", alice, false)
	refusals := []error{err}
	for _, spelling := range []string{"tools:latest", "tools", "library/tools"} {
		refusals = append(refusals, r.Put(t.Context(), spelling, sampleImage(alice, "other"), alice, false, isStored))
	}
	for _, err := range refusals {
		if !errors.Is(err, ErrTaken) || !strings.Contains(err.Error(), "`gavel image rm tools:latest --key FARM/keys/admin`") {
			t.Errorf("a former member is told %v", err)
		}
	}
	all, err := r.Tagged(ociimage.Reference{Name: "tools:latest"})
	if err != nil || len(all) != 1 || !all[0].Member || r.Owns(alice, all[0].Image) {
		t.Errorf("the name means %+v, %v", all, err)
	}
}

func TestAFormerMemberChangesOnlyWhatSheAddedLater(t *testing.T) {
	r, members := withMembers(t)
	members[alice] = true
	put(t, r, "tools:latest", sampleImage(alice, "first"), alice)
	put(t, r, "tools:latest", sampleImage(alice, "second"), alice)
	members[alice] = false
	wantKept(t, r)

	put(t, r, "own", sampleImage(alice, "third"), alice)
	put(t, r, "own", sampleImage(alice, "fourth"), alice)
	if img, err := r.Find("own"); err != nil || !r.Owns(alice, img) {
		t.Errorf("a customer does not own her image: %v", err)
	}
	if _, err := r.Unname(t.Context(), "tools:latest", bob, true); err != nil {
		t.Errorf("the admin cannot free the name: %v", err)
	}
	put(t, r, "tools", sampleImage(bob, "fifth"), bob)
}

func TestImagesWithoutAMarkGetItBeforeADrop(t *testing.T) {
	r, members := withMembers(t)
	put(t, r, "tools:latest", sampleImage(alice, "first"), alice) // without a mark, as an earlier release wrote it
	put(t, r, "bobs", sampleImage(bob, "second"), bob)
	members[alice] = true
	if err := r.MarkMembers(t.Context()); err != nil {
		t.Fatal(err)
	}
	members[alice] = false
	wantKept(t, r)
	put(t, r, "bobs", sampleImage(bob, "third"), bob)
}

func TestAFormerMemberDisplacesNoManifest(t *testing.T) {
	r, members := withMembers(t)
	members[alice] = true
	put(t, r, "tools", withManifest(alice, 0), alice)
	members[alice] = false
	for n := 1; n < maxAccountManifests; n++ {
		put(t, r, "own", withManifest(alice, n), alice)
	}
	if err := r.Put(t.Context(), "own", withManifest(alice, maxAccountManifests), alice, false, isStored); !errors.Is(err, ErrFull) {
		t.Errorf("one more digest: %v", err)
	}
	if _, err := r.ByDigest(withManifest(alice, 0).Manifests[0].Digest); err != nil {
		t.Error(err)
	}
}
