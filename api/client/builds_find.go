package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/shortid"
)

const (
	// MinBuildPrefix is the minimum number of hex digits in a short build id.
	MinBuildPrefix = 8
	// ListedBuilds is the maximum number of builds that the farm lists at once.
	ListedBuilds = api.MaxListedBuilds
)

// ShortID returns the prefix of a build's id that is shown to people. Every command accepts it.
func ShortID(id string) string { return shortid.OfHex(id) }

func shortBuild(b *gavelv1.Build) string { return ShortID(hex.EncodeToString(b.Id)) }

// OnBuild connects to a farm as ConnectKey does, and calls `do` with the build whose id is `name` or begins with `name`.
func OnBuild(ctx context.Context, dir, key, name string, do func(f *Farm, id [32]byte) error) error {
	f, err := ConnectKey(ctx, dir, key)
	if err != nil {
		return err
	}
	defer f.Close()
	id, err := f.Build(ctx, name)
	if err != nil {
		return err
	}
	return f.OnBuild(ctx, id, do)
}

// OnBuild calls `do` with the build's id. If `do` fails because it cannot find a file of another account's build,
// OnBuild returns an error that says whose build it is.
func (f *Farm) OnBuild(ctx context.Context, id [32]byte, do func(f *Farm, id [32]byte) error) error {
	err := do(f, id)
	if errors.Is(err, cas.ErrNotFound) {
		if b, asked := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}); asked == nil {
			err = f.explainHiddenBlob(ctx, b, err)
		}
	}
	return err
}

// Build finds a build by its id in hex, or by a unique prefix of the id.
func (f *Farm) Build(ctx context.Context, text string) ([32]byte, error) {
	text = strings.ToLower(text)
	if raw, err := hex.DecodeString(text); err == nil && len(raw) == 32 {
		return [32]byte(raw), nil
	}
	if len(text) < MinBuildPrefix || len(text) >= 64 || strings.Trim(text, "0123456789abcdef") != "" {
		return [32]byte{}, refusal.Malformed("%q is not a build id: give its 64 hex digits, or at least the first %d", text, MinBuildPrefix)
	}
	found, err := f.buildsWithPrefix(ctx, f.Farm(), text)
	if err != nil {
		return [32]byte{}, fmt.Errorf("looking for build %s: %w", text, refusal.Plain(err))
	}
	ids := slices.Sorted(maps.Keys(found))
	switch len(ids) {
	case 0:
		return [32]byte{}, refusal.Because(fmt.Errorf("no listed build has an id that begins with %s: check the digits, or give the whole id if the build is old", text))
	case 1:
		return f.Build(ctx, ids[0])
	}
	for i, id := range ids {
		ids[i] += "  " + found[id]
	}
	return [32]byte{}, refusal.Because(shortid.Ambiguous("builds", text, ids))
}

// buildsWithPrefix maps each build id that begins with `digits` to a short description. It searches the saved attestations and the
// farm's build list, and stops after the first page on which one of this account's builds matches. A match from another account does
// not end the search, because that account could have chosen the id's prefix on purpose, to pass its build off as this account's.
func (f *Farm) buildsWithPrefix(ctx context.Context, farm gavelv1.FarmClient, digits string) (map[string]string, error) {
	found := map[string]string{}
	for skip, own := uint32(0), false; !own; skip += ListedBuilds {
		list, err := farm.ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: ListedBuilds, Skip: skip})
		if err != nil {
			return nil, err
		}
		for _, b := range list.Builds {
			if id := hex.EncodeToString(b.Id); len(b.Id) == 32 && strings.HasPrefix(id, digits) {
				me, err := f.self.accountFor(ctx, b)
				if err != nil {
					return nil, err
				}
				found[id], own = cmp.Or(b.Verdict, b.State)+", of "+b.RequesterName, own || me.owns(b)
			}
		}
		if len(list.Builds) < ListedBuilds {
			break
		}
	}
	for _, id := range shortid.InDir(f.Dir.Attestations(""), digits) {
		found[id] = cmp.Or(found[id], "an older build")
	}
	return found, nil
}
