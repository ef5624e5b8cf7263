// Package cheat is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/cheat.
package cheat

import (
	"context"

	"gavel/internal/testkit/cheat"
	"gavel/worker"
)

const (
	Copy     = cheat.Copy
	Crash    = cheat.Crash
	Forge    = cheat.Forge
	Garble   = cheat.Garble
	Lazy     = cheat.Lazy
	Mislead  = cheat.Mislead
	Withhold = cheat.Withhold
)

var (
	ErrRefused = cheat.ErrRefused
	Kinds      = cheat.Kinds
)

func Of(c worker.Config) string { return cheat.Of(c) }

func Run(ctx context.Context, c worker.Config) error { return cheat.Run(ctx, c) }

func Set(c *worker.Config, kind string) { cheat.Set(c, kind) }
