package coordinator

import (
	"path/filepath"

	"gavel/cas/remote"
	"gavel/internal/format"
)

// StoreDir returns the directory with what the node stores on its own machine. No other process uses it.
func (c *Config) StoreDir() string {
	switch {
	case remote.Is(c.Store):
		return filepath.Join(c.Dir, "store")
	case c.sharedDir() != "":
		return c.storeOf(c.Name)
	}
	return c.Store
}

// sharedDir returns the directory in which this node and others have a store each, or "". A store stays
// where it is when "mirror" changes.
func (c *Config) sharedDir() string {
	if !remote.Is(c.Store) && (exists(c.storeOf(c.Name)) || !c.Mirror && !exists(format.Engine(c.Store))) {
		return c.Store
	}
	return ""
}

// storeOf returns where a coordinator has its store in a shared directory.
func (c *Config) storeOf(name string) string {
	return filepath.Join(format.Stores(c.Store), name)
}
