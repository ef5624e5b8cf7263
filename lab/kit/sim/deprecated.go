// Package sim is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/sim.
package sim

import "gavel/internal/testkit/sim"

type (
	Options = sim.Options
	Report  = sim.Report
)

func Run(o Options) (*Report, error) { return sim.Run(o) }
