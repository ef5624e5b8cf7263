package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/internal/base/retry"
)

// extent says which missing items a coordinator copies when it compares its store with a peer's. The items' times of
// last use are copied in every case.
type extent int

const (
	nothing extent = iota
	// recent is the copy mode that skips items that will soon be deleted as expired. Coordinators delete at different
	// times, so otherwise one would copy an item back from another that still has it.
	recent
	everything
)

// compare copies the items of a store that a peer has and this machine lacks.
func (s *Store) compare(ctx context.Context, with members.Peer, copies extent) error {
	if copies == nothing && s.retained() == 0 {
		return nil
	}
	wanted := func(Stamp) bool { return true }
	if choose := s.mirror.Choose[s.name]; choose != nil && copies != nothing {
		var err error
		wanted = choose(ctx, func(visit func(Stamp)) {
			err = s.copyFrom(ctx, with, copies, func(of Stamp) bool { visit(of); return false })
		})
		if err != nil || wanted == nil {
			return err
		}
	}
	return s.copyFrom(ctx, with, copies, wanted)
}

// copyFrom lists a peer's store once, and copies the items that are absent or outdated here. An absent item is copied only
// if the filter `chosen` accepts it or Mirror.Evidence requires it.
func (s *Store) copyFrom(ctx context.Context, with members.Peer, copies extent, chosen func(Stamp) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now() // ages are subtracted from this time, so that a slow listing does not make a use look more recent
	pages, err := client(with).List(ctx, &gavelv1.MirrorListRequest{Shelf: s.name})
	for err == nil {
		var page *gavelv1.MirrorStamps
		// The peer may not have this store. There is then nothing to copy.
		if page, err = pages.Recv(); err == io.EOF || status.Code(err) == codes.FailedPrecondition {
			return nil
		}
		if err == nil {
			err = s.comparePage(ctx, with, page.Stamps, began, copies, chosen)
		}
	}
	return fmt.Errorf("comparing %s: %w", s.name, err)
}

func (s *Store) comparePage(ctx context.Context, with members.Peer, stamps []*gavelv1.MirrorStamp, began time.Time, copies extent, chosen func(Stamp) bool) error {
	var lacking []string
	var highest uint64
	retain, times, wanted := s.retained(), cas.LastUses{}, func(Stamp) bool { return true }
	if s.mirror.Wanted != nil {
		wanted = s.mirror.Wanted(s.name)
	}
	for _, there := range stamps {
		if e, ok := s.local.(Estimator); ok && e.Estimate(there.Key) >= there.Version {
			continue
		}
		unused := time.Duration(there.UnusedMillis) * time.Millisecond
		of := Stamp{there.Key, there.Version, began.Add(-unused)}
		version, err := s.local.Version(of.Key, of.Used)
		if err != nil {
			return s.wrapLocalError(err)
		}
		if version >= of.Version || copies == nothing {
			continue
		}
		old := copies == recent && retain > 0 && unused > retain-retain/4
		if s.mirror.Evidence != nil && s.mirror.Evidence(s.name, of.Key) || !old && (version > 0 || wanted(of) && chosen(of)) {
			lacking, highest, times[of.Key] = append(lacking, of.Key), max(highest, of.Version), of.Used
		}
	}
	return s.pull(cas.Routine(ctx, times), with, lacking, highest)
}

// compareAll compares all stores with each peer that answers, one peer at a time, so that nothing is copied twice. It
// returns an error unless it reaches a majority. The result `failed` is true if any comparison was interrupted.
func (m *Mirror) compareAll(ctx context.Context, copies extent) (failed bool, err error) {
	select {
	case m.copying <- struct{}{}:
		defer func() { <-m.copying }()
	case <-ctx.Done():
		return true, ctx.Err()
	}
	refills, wholes := copies != nothing && m.loss.Load() != whole, 0
	if refills {
		copies = everything
	}
	r := quorumcall.Ask(ctx, m.roster(), m.check)
	for len(r.Open) > 0 {
		a := <-r.Answers // check sets its own timeout
		wasWhole := refills && a.Err == nil && m.isWhole(ctx, a.From)
		for _, s := range m.allStores() {
			if a.Err == nil {
				a.Err = s.compare(ctx, a.From, copies)
				failed = failed || a.Err != nil
			}
		}
		r.Take(a)
		if wasWhole && a.Err == nil {
			wholes += quorumcall.Vote(a.From.Member)
		}
	}
	if err = errors.Join(ctx.Err(), await(context.WithoutCancel(ctx), r)); err == nil && refills {
		m.loss.Store(lossAfter(r, wholes))
	}
	return failed, err
}

// CopyAll copies to this machine all items that were written before the call. Later items need no copy, because their
// writers already know that this node is joining the cluster, and send them here.
func (m *Mirror) CopyAll(ctx context.Context) error {
	if _, err := m.compareAll(ctx, everything); err != nil {
		return err
	}
	// The first pass may take hours. The second pass copies the writes that were missed meanwhile.
	_, err := m.compareAll(ctx, everything)
	return errors.Join(err, m.Trouble())
}

// LearnUses copies the items' times of last use from the other coordinators. Call it before a sweep. It needs no free
// disk space.
func (m *Mirror) LearnUses(ctx context.Context) error {
	_, err := m.compareAll(ctx, nothing)
	return err
}

func (m *Mirror) compareSoon() { retry.Wake(m.missed) }

// Compared reports whether the stores have been compared since the members last changed. Before that comparison, an item may
// be on only a minority of the members, so removing another member could lose it.
func (m *Mirror) Compared() bool {
	changed := m.config.Members.Changed()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.compared == changed
}

// repair compares the stores until ctx ends: at the start, after a change of members, after a missed write, and
// periodically.
func (m *Mirror) repair(ctx context.Context) {
	for {
		changed, began := m.config.Members.Changed(), time.Now()
		failed, err := m.compareAll(ctx, recent)
		if err == nil {
			m.mu.Lock()
			m.compared = changed
			m.mu.Unlock()
		}
		if err != nil || failed {
			m.config.Log.Debug("the comparison of the stores failed, and will be retried soon", "why", err)
			m.compareSoon()
		}
		retry.PauseOr(ctx, min(comparePause+compareShare*time.Since(began), compareEvery), changed)
		select {
		case <-time.After(compareEvery):
		case <-m.missed:
		case <-changed:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
	}
}
