// Package world is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/probe/world.
package world

import "gavel/internal/testkit/probe/world"

const (
	Absent    = world.Absent
	Canary    = world.Canary
	Denied    = world.Denied
	File      = world.File
	Key       = world.Key
	Program   = world.Program
	Sleeper   = world.Sleeper
	Succeeded = world.Succeeded
)

type World = world.World
