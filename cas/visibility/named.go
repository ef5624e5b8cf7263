package visibility

import (
	"context"

	"gavel/cas"
	"gavel/cas/tree"
)

// Named returns the set of blobs that an action needs. Unlike Reach, it reads only the action, its command and its
// directories, so the store need not have the files.
func Named(ctx context.Context, store cas.Store, action cas.Digest, l tree.Limits) (*Set, error) {
	s, _, err := named(ctx, store, action, l)
	return s, err
}
