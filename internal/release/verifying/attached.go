package verifying

import (
	"slices"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
)

// ReleasedBuilds returns the builds of the jobs whose outputs are published. The proof must have passed Check.
func ReleasedBuilds(c *recipe.Commit, p *lineage.Proof) (ids []build.ID) {
	for _, j := range c.All {
		if slices.Contains(c.Jobs, j) && len(j.Outputs()) > 0 {
			ids = append(ids, buildOf(p, j).ID)
		}
	}
	return ids
}

// CheckBundle checks that a bundle is the farm's statement about a proof's released builds. It returns the signer's key
// in PKIX DER. The proof must have passed Check.
func CheckBundle(c *recipe.Commit, p *lineage.Proof, bundle []byte) (key []byte, _ error) {
	layout, err := folderLayout(c, p)
	if err != nil {
		return nil, err
	}
	return comparefolder.CheckStatement(p, layout, bundle)
}
