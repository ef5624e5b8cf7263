package mirror

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errEmptied = status.Error(codes.Unavailable, "its store was damaged, and is still being copied from the others")

// Emptied says that this machine has lost items which it had confirmed. Until Refill succeeds, it counts for no
// majority that calls an item absent.
func (m *Mirror) Emptied() { m.emptied.Store(true) }

// Refill copies what this machine lacks. It fails unless those that it has copied from are a majority with this one.
// all says that they were all others.
func (m *Mirror) Refill(ctx context.Context) (all bool, err error) {
	failed, err := m.compareAll(ctx, everything)
	if err != nil {
		return false, err
	}
	m.emptied.Store(false)
	for _, of := range m.config.Members.Others() {
		m.peer(of.ID, func(p *peerState) { failed = failed || weight(of.Member) > 0 && !p.answers })
	}
	return !failed, nil
}

// witnesses is the roster for a question about what exists.
func (m *Mirror) witnesses() roster {
	r := m.roster()
	if m.emptied.Load() {
		r.own = 0
	}
	return r
}
