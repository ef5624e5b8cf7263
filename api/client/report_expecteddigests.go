package client

import (
	"slices"

	"github.com/opencontainers/go-digest"

	gavelv1 "gavel/api/gavel/v1"
)

// Expected holds the digest that an output should have, such as one published with a release, and says whether the built file matches it.
type Expected struct {
	Path   string        `json:"path"`
	Digest digest.Digest `json:"digest"` // the published digest
	Match  bool          `json:"match"`  // the delivered file at this path has this digest
}

// compareExpected compares the delivered outputs with the published digests, and fills in r.Expected. If the build has no result yet, every Match is false.
func (r *Report) compareExpected(published []*gavelv1.Expected) {
	for _, e := range published {
		x := Expected{Path: e.Path, Digest: SHA256(e.Digest)}
		for i := range r.Outputs {
			if o := &r.Outputs[i]; o.Path == e.Path {
				x.Match = o.Digest == x.Digest
				o.ExpectedMatch = &x.Match
			}
		}
		r.Expected = append(r.Expected, x)
	}
}

// differsFromExpected reports whether a verified result differs from a published digest.
func (r *Report) differsFromExpected() bool {
	return slices.ContainsFunc(r.Expected, func(x Expected) bool { return !x.Match })
}
