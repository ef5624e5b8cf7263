package display

import (
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// The files poolsize*.go describe whether a pool can build, and how a pool of a given size resolves differing results.
// They also report whether absent workers are worth waiting for, and which architecture a pool has.

// UsualValidators is how many validators a build has unless its requester asks for others.
const UsualValidators = 2

// panel is the number of independent machines or operators that a pool needs to settle a dispute by a panel. It counts
// the builder, the usual validators, and the three further workers that form the panel.
const panel = 1 + UsualValidators + 3

// Decides describes how a pool resolves differing results of a build with the usual number of validators.
type Decides struct {
	Pool string `json:"pool"`
	// Independent counts the machines, or operators, that could serve a default build. Suspended ones are not among them.
	Independent int `json:"independent"`
	// By names how the pool resolves differing results: "panel", "majority", "comparison" (a difference is noticed but not
	// resolved) or "nothing" (no build is verified).
	By   string `json:"by"`
	Says string `json:"says"`
}

// DecidesOf describes how the pool p resolves differing results, given its size.
func DecidesOf(p *gavelv1.Pool) Decides {
	n, private := int(p.Domains-p.Suspended), p.Lane == build.LaneHouse.String()
	d := Decides{Pool: p.Name, Independent: n}
	const none = "too few to verify a build"
	switch {
	case n >= panel:
		d.By, d.Says = "panel", "a panel decides if results differ, and can find a worker guilty"
	case !private && n == panel-1:
		d.By, d.Says = "panel", fmt.Sprintf("a panel decides only builds with --validators 1. The usual %d validators need %d", UsualValidators, panel)
	case !private:
		d.By, d.Says = "nothing", fmt.Sprintf("%s. A pool with prices needs %d", none, panel)
	case p.Domains < 2:
		d.By, d.Says = "nothing", none+". A comparison needs 2, a majority 3"
	case p.Domains == 2:
		d.By, d.Says = "comparison", "a build with --validators 1 shows that results differ, but not which is right: the builder's is delivered as not reproducible. A majority needs 3"
	default:
		d.By, d.Says = "majority", fmt.Sprintf("a majority outvotes one wrong worker. Two that agree on a wrong result can win, and finding a worker guilty takes a panel, which needs %d", panel)
	}
	size := words.Count(n, p.Domain)
	if p.Suspended > 0 {
		size += fmt.Sprintf(" and %d suspended", p.Suspended)
	}
	d.Says = fmt.Sprintf("pool %s counts %s: %s", p.Name, size, d.Says)
	return d
}
