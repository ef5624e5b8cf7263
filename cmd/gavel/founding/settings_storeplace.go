package founding

import (
	"path/filepath"

	"gavel/api/client/farmdir"
	"gavel/internal/base/format"
)

// storeOf returns "store" and "mirror" of coordinator i, counted from 1. All name the farm's directory
// for stores, unless the farm began with --mirror, or an earlier release has moved their stores apart for that flag.
func storeOf(d farmdir.Dir, s *Settings, i int) (store string, apart bool) {
	apart = s.Mirror && !there(format.Stores(d.Store())) && !there(filepath.Join(d.Store(), "blobs"))
	for other := 2; other <= s.Coordinators && s.Mirror; other++ {
		apart = apart || there(storeApart(d, other))
	}
	if apart && i > 1 {
		return storeApart(d, i), true
	}
	return d.Store(), apart
}

// storeApart is the store of coordinator i, from 2 up, in a farm whose stores are apart.
func storeApart(d farmdir.Dir, i int) string {
	return filepath.Join(d.Node(CoordinatorName(i)), "store")
}
