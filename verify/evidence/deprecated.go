package evidence

import "gavel/raftfsm/build"

// Agreeing lists the indexes of the attempts whose opened result is the delivered
// one, in order: a provenance of each is due. A recheck makes no statement.
//
// Deprecated: use [build.Build.Agreeing].
func Agreeing(b *build.Build) []int { return b.Agreeing() }
