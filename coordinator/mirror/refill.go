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
)

// The values of Mirror.loss.
const (
	whole = iota
	// partial is a store that has copied a majority. Builds go on, but an item that it had confirmed may be only
	// on a peer that was away.
	partial
	emptied
)

// certainHeader marks a call that only a whole store may answer.
const certainHeader = "gavel-mirror-certain"

var errEmptied = status.Error(codes.Unavailable, "its store was damaged, and is still being copied from the others")

// Emptied says that this machine has lost items which it had confirmed. Until it has copied a majority, it counts for
// no majority that calls an item absent. Until Refill succeeds, it counts for none under Certain.
func (m *Mirror) Emptied() { m.loss.Store(emptied) }

type certainKey struct{}

// Certain returns the context for a reader that records for good that a blob is absent. The read fails unless a
// majority of whole stores lacks the blob.
func Certain(ctx context.Context) context.Context { return context.WithValue(ctx, certainKey{}, true) }

// Refill copies what this machine lacks. After Emptied it fails unless it has copied all other members, or a whole
// store of every majority. all says that it has copied all other members.
func (m *Mirror) Refill(ctx context.Context) (all bool, err error) {
	failed, err := m.compareAll(ctx, everything)
	if err != nil {
		return false, err
	}
	if m.loss.Load() != whole {
		return false, errors.New("a coordinator that was not copied may have the only copy of a blob: start it, or remove it from the farm")
	}
	for _, of := range m.config.Members.Others() {
		m.peer(of.ID, func(p *peerState) { failed = failed || weight(of.Member) > 0 && !p.answers })
	}
	return !failed, nil
}

// isWhole reports whether a peer says that it has lost nothing.
func (m *Mirror) isWhole(ctx context.Context, p members.Peer) bool {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, certainHeader, "1"), checkLimit)
	defer cancel()
	shelves := m.allShelves()
	if len(shelves) == 0 {
		return false
	}
	_, err := client(p).Have(ctx, &gavelv1.MirrorKeys{Shelf: shelves[0].name})
	return err == nil
}

// lossAfter returns what a store may lack after it has copied a majority. wholes is the weight of the whole ones among them.
func lossAfter(r *round[any], wholes int) int32 {
	all := r.own
	for _, p := range r.others {
		all += weight(p.Member)
	}
	if r.count == all || wholes+r.majority > all {
		return whole
	}
	return partial
}

// testifies reports whether this store may say that it lacks an item.
func (m *Mirror) testifies(certain bool) bool {
	loss := m.loss.Load()
	return loss == whole || loss == partial && !certain
}

func asksCertain(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, certainHeader), "1")
}

// witnesses returns the context and the roster for a question about what exists.
func (m *Mirror) witnesses(ctx context.Context) (context.Context, roster) {
	r, certain := m.roster(), ctx.Value(certainKey{}) != nil
	if certain {
		ctx = metadata.AppendToOutgoingContext(ctx, certainHeader, "1")
	}
	if !m.testifies(certain) {
		r.own = 0
	}
	return ctx, r
}
