package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/members"
	"gavel/raftfsm/build"
)

// roster is a snapshot of the coordinators.
type roster struct {
	others   []members.Peer // all other coordinators, whether or not they count for a majority
	own      int            // 1 if this node counts for a majority, else 0
	majority int
	changed  <-chan struct{} // closed when the members change
}

// alone reports whether this node is the only member, and nobody is joining.
func (r roster) alone() bool { return len(r.others) == 0 && r.own > 0 }

// weight is 1 for a coordinator that counts for majorities, else 0.
func weight(m members.Member) int {
	if m.Standing == members.Counting {
		return 1
	}
	return 0
}

func (m *Mirror) roster() roster {
	changed := m.config.Members.Changed()
	self, others := m.config.Members.Now()
	n := weight(self)
	for _, p := range others {
		n += weight(p.Member)
	}
	return roster{others, weight(self), n/2 + 1, changed}
}

func client(p members.Peer) gavelv1.MirrorClient { return gavelv1.NewMirrorClient(p.Conn) }

type answer[T any] struct {
	from  members.Peer
	value T
	err   error
}

// round tracks one call that is sent to every peer. One goroutine owns it.
type round[T any] struct {
	roster
	answers chan answer[T]
	open    map[build.ID]context.CancelFunc // the calls whose answers have not been collected yet
	good    []answer[T]
	count   int      // the votes towards a majority so far: this node's, and those of the peers that succeeded
	reasons []string // the errors of the failed calls
}

// ask starts the call to all peers concurrently, and returns without waiting.
func ask[T any](ctx context.Context, of roster, call func(context.Context, members.Peer) (T, error)) *round[T] {
	r := &round[T]{roster: of, answers: make(chan answer[T], len(of.others)), open: map[build.ID]context.CancelFunc{}, count: of.own}
	for _, p := range of.others {
		ctx, cancel := context.WithCancel(ctx)
		r.open[p.ID] = cancel
		go func() {
			defer cancel()
			value, err := call(ctx, p)
			r.answers <- answer[T]{p, value, err}
		}()
	}
	return r
}

func (r *round[T]) take(a answer[T]) {
	delete(r.open, a.from.ID)
	if a.err != nil {
		r.reasons = append(r.reasons, reason(a.from, a.err))
		return
	}
	r.good = append(r.good, a)
	r.count += weight(a.from.Member)
}

func reason(p members.Peer, err error) string { return p.Name + ": " + status.Convert(err).Message() }

// while collects answers until more returns false, no call is open, or ctx ends.
func (r *round[T]) while(ctx context.Context, more func() bool) {
	for len(r.open) > 0 && more() {
		select {
		case a := <-r.answers:
			r.take(a)
		case <-ctx.Done():
			return
		}
	}
}

// await returns nil as soon as a majority has succeeded. This node counts as having succeeded.
func (r *round[T]) await(ctx context.Context) error {
	r.while(ctx, func() bool { return r.count < r.majority })
	if r.count >= r.majority {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return unavailable(fmt.Sprintf("a majority needs %d coordinators, but the call succeeded on only %d", r.majority, r.count), slices.Sorted(slices.Values(r.reasons)))
}

// linger waits up to minorityGrace for the open calls to peers that passed their last check. The wait is needed because only
// a minority may have an item after the members change or a copy is lost.
func (r *round[T]) linger(ctx context.Context, m *Mirror) {
	ctx, cancel := context.WithTimeout(ctx, minorityGrace)
	defer cancel()
	r.while(ctx, func() (alive bool) {
		for id := range r.open {
			m.peer(id, func(p *peerState) { alive = alive || p.answers })
		}
		return alive
	})
}

func (r *round[T]) stop() {
	for _, cancel := range r.open {
		cancel()
	}
}

// leave lets the open calls continue in the background. It cancels the call to a peer that already has maxLate background calls.
func (r *round[T]) leave(m *Mirror) {
	if len(r.open) == 0 {
		return
	}
	for id, cancel := range r.open {
		m.peer(id, func(p *peerState) {
			if p.late++; p.late > maxLate {
				cancel()
			}
		})
	}
	go func() {
		defer time.AfterFunc(lateLimit, r.stop).Stop()
		for range len(r.open) {
			m.peer((<-r.answers).from.ID, func(p *peerState) { p.late-- })
		}
	}()
}

func unavailable(what string, reasons []string) error {
	return &cas.StoreError{Store: "that the coordinators mirror", Why: what + " (" + strings.Join(reasons, "; ") + ")"}
}
