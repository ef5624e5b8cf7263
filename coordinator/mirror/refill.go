package mirror

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
)

// The values of Mirror.loss. A `whole` store has lost nothing, or is fully refilled. An `emptied` store has lost items and is not refilled yet.
const (
	whole = iota
	// partial means that a damaged store has been refilled from a majority, but may still lack items, because an item may
	// now exist only on a peer that was unreachable. Builds continue in this state.
	partial
	emptied
)

// certainHeader is the gRPC header of a lookup under [Certain]. A store that may have lost items refuses such a lookup.
const certainHeader = "gavel-mirror-certain"

var errEmptied = status.Error(codes.Unavailable, "this coordinator's store was damaged, and is still being restored from the other coordinators")

// Emptied records that this machine has lost items that it had confirmed as stored. From then on, the absence of an
// item here proves nothing.
//
// Ordinary lookups trust such an absence again once this machine has copied the stores of a majority. Lookups with a
// context from [Certain] trust it only after Refill has succeeded.
func (m *Mirror) Emptied() { m.loss.Store(emptied) }

type certainKey struct{}

// Certain returns a context for a reader that will permanently record a blob as absent. With this context, only stores
// that have lost no items count towards the majority that lacks the blob.
func Certain(ctx context.Context) context.Context { return context.WithValue(ctx, certainKey{}, true) }

// Refill copies the items that this machine lacks from the other members. The result `all` is true if it has copied
// from every one of them.
//
// After a call of Emptied, Refill fails unless it is sure to have every item back. For that it must have copied either
// from all other members, or from so many undamaged ones that every possible majority includes one of them.
func (m *Mirror) Refill(ctx context.Context) (all bool, err error) {
	failed, err := m.compareAll(ctx, everything)
	if err != nil {
		return false, err
	}
	if m.loss.Load() != whole {
		return false, errors.New("another coordinator's store could not be copied. That store may hold the only copy of a blob: start that coordinator, or remove it from the farm")
	}
	for _, of := range m.config.Members.Others() {
		m.peer(of.ID, func(p *peerState) { failed = failed || quorumcall.Vote(of.Member) > 0 && !p.answers })
	}
	return !failed, nil
}

// isWhole reports whether a peer says that it has lost nothing.
func (m *Mirror) isWhole(ctx context.Context, p members.Peer) bool {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, certainHeader, "1"), checkLimit)
	defer cancel()
	stores := m.allStores()
	if len(stores) == 0 {
		return false
	}
	_, err := client(p).Have(ctx, &gavelv1.MirrorKeys{Shelf: stores[0].name})
	return err == nil
}

// lossAfter returns the new value of Mirror.loss after a damaged store has copied the items of a majority of the
// coordinators. `wholes` is how many of the copied stores were undamaged. The result is `whole` if all members were
// copied, or if every majority includes one of those undamaged stores. Otherwise it is `partial`.
func lossAfter(r *quorumcall.Round[any], wholes int) int32 {
	all := r.Own
	for _, p := range r.Others {
		all += quorumcall.Vote(p.Member)
	}
	if r.Votes() == all || wholes+r.Majority > all {
		return whole
	}
	return partial
}

// absenceIsReliable reports whether this store's answer "absent" can be trusted. If certain is set, the store must have lost nothing.
func (m *Mirror) absenceIsReliable(certain bool) bool {
	loss := m.loss.Load()
	return loss == whole || loss == partial && !certain
}

func asksCertain(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, certainHeader), "1")
}

// lookupRoster returns the context and the roster for asking peers about items. This node has no vote if its answer "absent" cannot be trusted.
func (m *Mirror) lookupRoster(ctx context.Context) (context.Context, quorumcall.Roster) {
	r, certain := m.roster(), ctx.Value(certainKey{}) != nil
	if certain {
		ctx = metadata.AppendToOutgoingContext(ctx, certainHeader, "1")
	}
	if !m.absenceIsReliable(certain) {
		r.Own = 0
	}
	return ctx, r
}
