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
	"gavel/coordinator/quorumcall"
)

func (m *Mirror) roster() quorumcall.Roster { return quorumcall.RosterOf(m.config.Members) }

func client(p members.Peer) gavelv1.MirrorClient { return gavelv1.NewMirrorClient(p.Conn) }

func reason(p members.Peer, err error) string { return p.Name + ": " + status.Convert(err).Message() }

// await returns nil as soon as the call has succeeded on a majority, counting this node as a success. Otherwise it
// waits for all peers, so that the error includes each peer's reason.
func await[T any](ctx context.Context, r *quorumcall.Round[T]) error {
	_ = r.While(ctx, func() bool { return r.Lacking() > 0 }) // the end of ctx is checked below
	if r.Lacking() == 0 {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	var reasons []string
	for _, a := range r.Failed {
		reasons = append(reasons, reason(a.From, a.Err))
	}
	slices.Sort(reasons)
	return unavailable(fmt.Sprintf("a majority needs %d coordinators, but the call succeeded on only %d", r.Majority, r.Votes()), reasons)
}

// linger gives the peers that have not answered yet some more time, at most minorityGrace. It waits only for peers that
// passed their last health check. Their answers matter because an item may be on only a minority of the coordinators,
// after the members have changed or a copy was lost.
func linger[T any](ctx context.Context, m *Mirror, r *quorumcall.Round[T]) {
	ctx, cancel := context.WithTimeout(ctx, minorityGrace)
	defer cancel()
	_ = r.While(ctx, func() (alive bool) { // the end of the grace is no failure
		for id := range r.Open {
			m.peer(id, func(p *peerState) { alive = alive || p.answers })
		}
		return alive
	})
}

// continueInBackground lets the open calls continue in the background. It cancels the call to a peer that already has maxLate background calls.
func continueInBackground[T any](m *Mirror, r *quorumcall.Round[T]) {
	if len(r.Open) == 0 {
		return
	}
	for id, cancel := range r.Open {
		m.peer(id, func(p *peerState) {
			if p.late++; p.late > maxLate {
				cancel()
			}
		})
	}
	go func() {
		defer time.AfterFunc(lateLimit, r.Stop).Stop()
		for range len(r.Open) {
			m.peer((<-r.Answers).From.ID, func(p *peerState) { p.late-- })
		}
	}()
}

func unavailable(what string, reasons []string) error {
	return &cas.StoreError{Store: "that the coordinators mirror", Why: what + " (" + strings.Join(reasons, "; ") + ")"}
}
