package coordinator

import (
	"path/filepath"

	"gavel/cas/remote"
	"gavel/internal/base/dataformat"
)

// StoreDir returns the directory of the node's local store. No other process uses it.
func (c *Config) StoreDir() string {
	switch {
	case remote.Is(c.Store):
		return filepath.Join(c.Dir, "store")
	case c.sharedDir() != "":
		return c.storeOf(c.Name)
	}
	return c.Store
}

// sharedDir returns the directory that holds the stores of this node and of others, or "" if there is
// none. If this node already has a store, its location decides, so that changing the "mirror" setting does
// not move the store.
func (c *Config) sharedDir() string {
	if !remote.Is(c.Store) && (exists(c.storeOf(c.Name)) || !c.Mirror && !exists(dataformat.Engine(c.Store))) {
		return c.Store
	}
	return ""
}

// storeOf returns the path of a coordinator's store in a shared directory.
func (c *Config) storeOf(name string) string {
	return filepath.Join(dataformat.Stores(c.Store), name)
}
