package policy

import (
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
)

// ReleaseFarm is a farm that must have built a release, for the given account. A zero Account means the account that the commit names.
type ReleaseFarm struct{ Cluster, Account [32]byte }

// parseReleaseFarms reads CLUSTER or CLUSTER/ACCOUNT.
func parseReleaseFarms(list []string) (farms []ReleaseFarm, _ error) {
	if len(list) == 0 || len(list) > maxListed {
		return nil, userinput.At("release_farms", "lists %d farms, want 1 to %d; omit the key to use the farm that the commit names", len(list), maxListed)
	}
	for _, text := range list {
		var ids [2][32]byte
		for i, part := range strings.SplitN(strings.TrimSpace(text), "/", len(ids)) {
			var ok bool
			if ids[i], ok = shortid.Whole(part); !ok {
				return nil, userinput.At("release_farms", "has %q, want CLUSTER or CLUSTER/ACCOUNT, each an id of 64 hex digits", text)
			}
		}
		if slices.ContainsFunc(farms, func(f ReleaseFarm) bool { return f.Cluster == ids[0] }) {
			return nil, userinput.At("release_farms", "has the farm %x twice", ids[0])
		}
		farms = append(farms, ReleaseFarm{ids[0], ids[1]})
	}
	return farms, nil
}

// releaseFarms reports a violation if the policy has release_farms, because a single build cannot meet that rule. gavel verify
// --release removes the rule before it calls Check, and applies the rule itself.
func (c *checker) releaseFarms() {
	if c.policy.ReleaseFarms != nil {
		c.violated("release_farms", "only gavel verify --release can apply this rule, and the release's commit must have a gavel.toml")
	}
}
