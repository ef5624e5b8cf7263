// Package samples is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/samples.
package samples

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/samples"
	"gavel/raftfsm/build"
)

func Attempt(round build.Round, seat uint32, n string, result byte) *gavelv1.Attempt {
	return samples.Attempt(round, seat, n, result)
}

func House() *gavelv1.Build { return samples.House() }

func ID(b byte) []byte { return samples.ID(b) }

func Judged() *gavelv1.Build { return samples.Judged() }

func Varied(asked []string, seats ...*gavelv1.Attempt) *gavelv1.Build {
	return samples.Varied(asked, seats...)
}
