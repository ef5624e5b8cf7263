// Package audittest is the old place of the test kit lab/kit/audittest. It holds aliases of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/audittest.
package audittest

import (
	"gavel/internal/testkit/audittest"
)

// Deprecated: use those of gavel/lab/kit/audittest.
const (
	FindsSame    = audittest.FindsSame
	FindsOther   = audittest.FindsOther
	FindsNothing = audittest.FindsNothing
)

// Deprecated: use those of gavel/lab/kit/audittest.
type (
	Options  = audittest.Options
	Party    = audittest.Party
	Proposed = audittest.Proposed
	Served   = audittest.Served
	World    = audittest.World
)

// New runs a market until every build of it has settled and been certified.
//
// Deprecated: use audittest.New of gavel/lab/kit.
func New(o Options) (*World, error) { return audittest.New(o) }
