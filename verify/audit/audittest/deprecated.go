// Package audittest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/audittest.
package audittest

import "gavel/internal/testkit/audittest"

const (
	FindsNothing = audittest.FindsNothing
	FindsOther   = audittest.FindsOther
	FindsSame    = audittest.FindsSame
)

type (
	Options  = audittest.Options
	Party    = audittest.Party
	Proposed = audittest.Proposed
	Served   = audittest.Served
	World    = audittest.World
)

func New(o Options) (*World, error) { return audittest.New(o) }
