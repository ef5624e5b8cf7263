// Package actions has the released names of the farm's action cache. It has no code of its own.
//
// Deprecated: a coordinator serves the action cache; use it through the Remote Execution API.
package actions

import (
	"time"

	"gavel/coordinator/internal/actioncache"
	"gavel/coordinator/mirror"
)

// The types of the cache.
type (
	Blobs  = actioncache.Blobs
	Config = actioncache.Config
	Server = actioncache.Server
)

// New makes a server.
func New(c Config) *Server { return actioncache.New(c) }

// Mirrored returns the shelf of a cache that is mirrored.
func Mirrored(m *mirror.Mirror, dir string, retain time.Duration) *mirror.Shelf {
	return actioncache.Mirrored(m, dir, retain)
}
