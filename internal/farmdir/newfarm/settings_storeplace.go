package newfarm

import (
	"path/filepath"

	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
)

// storeOf returns the settings "store" and "mirror" for the configuration of coordinator i, counted from 1.
//
// Normally all coordinators name the farm's common store directory. They have separate stores if the farm was created
// with --mirror, or if an earlier release has separated them for that flag.
func storeOf(d farmdir.Dir, s *Settings, i int) (store string, apart bool) {
	apart = s.Mirror && !there(dataformat.Stores(d.Store())) && !there(filepath.Join(d.Store(), "blobs"))
	for other := 2; other <= s.Coordinators && s.Mirror; other++ {
		apart = apart || there(storeApart(d, other))
	}
	if apart && i > 1 {
		return storeApart(d, i), true
	}
	return d.Store(), apart
}

// storeApart returns the store directory of coordinator i in a farm whose coordinators have separate stores. It applies
// from i = 2; the first coordinator uses the farm's store directory.
func storeApart(d farmdir.Dir, i int) string {
	return filepath.Join(d.Node(CoordinatorName(i)), "store")
}
