package selfcheck

import (
	"context"
	"strconv"

	"gavel/coordinator/members"
)

// These are the gRPC trailers of a pulse (health message). Earlier releases send neither.
const (
	damagedKey = "gavel-damaged" // "true" while the coordinator may lack what it had
	termKey    = "gavel-term"    // Raft's
)

// Survey summarises the health of the other members, for a coordinator that wants to copy their data.
type Survey struct {
	Others int
	Whole  int    // those that run, and know of no loss
	Terms  int    // those that have told their term
	Term   uint64 // the highest
}

// Ask asks the other members once. It needs no Monitor, so it works before the node has started.
func Ask(ctx context.Context, set *members.Set) (s Survey) {
	for _, of := range set.Others() {
		if of.Standing != members.Counting {
			continue
		}
		s.Others++
		p := pulseOf(ctx, of, 0)
		if p.silent == nil && !p.damaged {
			s.Whole++
		}
		if term, err := strconv.ParseUint(p.term, 10, 64); err == nil {
			s.Terms, s.Term = s.Terms+1, max(s.Term, term)
		}
	}
	return s
}
