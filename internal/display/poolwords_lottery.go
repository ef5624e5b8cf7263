package display

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// Entrants says whose tickets took part in a draw, the largest holder first: "alice with 2 tickets, bob with 1 ticket".
func Entrants(d *build.TicketDraw, name func(build.ID) string) string {
	holdings := slices.SortedFunc(slices.Values(d.Holdings), func(a, b auction.Holding) int {
		return cmp.Or(cmp.Compare(b.Tickets, a.Tickets), cmp.Compare(name(a.Owner), name(b.Owner)))
	})
	var parts []string
	for _, h := range holdings {
		parts = append(parts, fmt.Sprintf("%s with %s", name(h.Owner), words.Count(h.Tickets, "ticket")))
	}
	return joinFirst(parts)
}

// Winners names the owners of a draw's slots, the first slot first.
func Winners(d *build.TicketDraw, name func(build.ID) string) string {
	var names []string
	for _, id := range d.Owners {
		names = append(names, name(id))
	}
	return joinFirst(names)
}
