package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/internal/base/retry"
)

// Run checks the peers' stores and repairs this machine's until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { m.repair(ctx) })
	for retry.Pause(ctx, checkEvery) {
		for _, p := range m.config.Members.Others() {
			running.Go(func() { _, _ = m.check(ctx, p) }) // check stores its outcome in m.peers
		}
	}
}

// check asks a peer whether its store works, and records the answer in m.peers. It also tells the peer if the peer has missed a write.
func (m *Mirror) check(ctx context.Context, of members.Peer) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	q := &gavelv1.MirrorCheckRequest{}
	m.peer(of.ID, func(p *peerState) { q.Missed, p.missed = p.missed, false })
	a, err := client(of).Check(ctx, q)
	trouble, answered := a.GetTrouble(), err == nil
	if err == nil && a.Place != m.config.Place {
		err = fmt.Errorf("%s stores blobs in %s, but this coordinator stores them in %s; give all coordinators the same --store", of.Name, a.Place, m.config.Place)
		trouble = err.Error()
	}
	m.peer(of.ID, func(p *peerState) {
		if err == nil && p.away {
			m.compareSoon() // the peer may have items that the last comparison could not see
		}
		p.answers, p.away, p.trouble = err == nil, err != nil, trouble
		p.hasAnswered = p.hasAnswered || answered
		p.missed = p.missed || q.Missed && err != nil
	})
	return nil, err
}

// transfer returns a context that cancels a transfer from a peer that has died, long before gRPC would drop the
// connection. The caller must call `progress` whenever data arrives, and `end` after the transfer. The context is
// cancelled once no data has arrived for the duration checkLimit and the peer has also failed its last health check.
func (m *Mirror) transfer(ctx context.Context, from members.Peer) (_ context.Context, progress, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	idle := time.NewTimer(checkLimit)
	go func() {
		defer cancel()
		for away := false; !away; idle.Reset(checkEvery) {
			select {
			case <-idle.C:
				m.peer(from.ID, func(p *peerState) { away = p.away })
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { idle.Reset(checkLimit) }, cancel
}

// Trouble returns why this coordinator's store does not work, or nil.
func (m *Mirror) Trouble() error {
	if m.config.Service == nil {
		return m.config.Disk.Trouble()
	}
	return cmp.Or(m.config.Service.Trouble(), m.config.Disk.Trouble())
}

// NoOtherWorks reports whether every other member was checked, and has a failing store or did not answer. It calls no peer.
func (m *Mirror) NoOtherWorks() bool {
	none := true
	for _, of := range m.roster().Others {
		m.peer(of.ID, func(p *peerState) {
			if quorumcall.Vote(of.Member) > 0 && !p.away && p.trouble == "" {
				none = false
			}
		})
	}
	return none
}

// Outage returns an error if fewer than a majority of the members have a working store. Workers can then neither fetch inputs nor
// deliver outputs. The error is that of one failing store; if no store reported one, Outage returns nil. Outage calls no peer.
func (m *Mirror) Outage() error {
	now, why := m.roster(), m.Trouble()
	working := 0
	if why == nil {
		working = now.Own
	}
	for _, of := range now.Others {
		m.peer(of.ID, func(p *peerState) {
			if p.answers && p.trouble == "" {
				working += quorumcall.Vote(of.Member)
			} else if why == nil && p.trouble != "" && quorumcall.Vote(of.Member) > 0 {
				why = errors.New(p.trouble)
			}
		})
	}
	if working >= now.Majority {
		return nil
	}
	return why
}

// NeverAnswered names the other members that have not answered a check since this node started.
func (m *Mirror) NeverAnswered() (names []string) {
	for _, of := range m.config.Members.Others() {
		m.peer(of.ID, func(p *peerState) {
			if !p.hasAnswered {
				names = append(names, of.Name)
			}
		})
	}
	return names
}
