// Package actions has the released names of the farm's action cache. It has no code of its own.
//
// Deprecated: a coordinator serves the action cache; use it through the Remote Execution API.
package actions

import (
	"time"

	"gavel/coordinator/internal/actioncache"
	"gavel/coordinator/mirror"
)

// These are aliases for the types of the action cache.
type (
	Blobs  = actioncache.Blobs
	Config = actioncache.Config
	Server = actioncache.Server
)

// New returns an action cache server with the given configuration.
func New(c Config) *Server { return actioncache.New(c) }

// Mirrored registers the action cache in dir with the mirror, and returns the shelf through which its entries are
// copied between coordinators.
func Mirrored(m *mirror.Mirror, dir string, retain time.Duration) *mirror.Shelf {
	return actioncache.Mirrored(m, dir, retain)
}
