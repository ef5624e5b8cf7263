// Package world is the old place of the test kit lab/kit/probe/world. It holds aliases of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/probe/world.
package world

import (
	"gavel/internal/testkit/probe/world"
)

// Deprecated: use those of gavel/lab/kit/probe/world.
const (
	File      = world.File
	Program   = world.Program
	Succeeded = world.Succeeded
	Denied    = world.Denied
	Absent    = world.Absent
	Canary    = world.Canary
	Key       = world.Key
	Sleeper   = world.Sleeper
)

// World is what an attempt knows of the machine.
//
// Deprecated: use world.World of gavel/lab/kit/probe.
type World = world.World
