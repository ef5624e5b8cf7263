package founding

import (
	"fmt"
	"os"
	"syscall"

	"gavel/api/client/farmdir"
)

// storeOf returns the store of coordinator i, counted from 1. In a farm that mirrors, the first keeps
// the one that they shared, and each other begins with a copy of it. No node may run meanwhile. A
// crash leaves no copy or a whole one.
func storeOf(d farmdir.Dir, s *Settings, i int) (string, error) {
	if !s.Mirror || i == 1 {
		return d.Store(), nil
	}
	own := mirroredStore(d, i)
	if there(own) || !there(d.Store()) {
		return own, nil
	}
	part := own + ".part"
	err := os.RemoveAll(part)
	if err == nil {
		err = os.MkdirAll(part, 0o700)
	}
	if err == nil {
		err = os.CopyFS(part, os.DirFS(d.Store()))
	}
	if err != nil {
		return "", fmt.Errorf("copying the store for %s: %w", CoordinatorName(i), err)
	}
	syscall.Sync() // one call, because a store has very many files
	return own, os.Rename(part, own)
}
