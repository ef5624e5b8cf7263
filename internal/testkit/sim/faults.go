package sim

import (
	"context"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
)

// fault is something that goes wrong for a while.
type fault struct {
	name  string
	lasts time.Duration // at most
	begin func(s *simulation) (end func() error, err error)
}

// faults and sicknesses are all kinds of them, the frequent ones more than once.
var faults = []fault{
	{"a link is cut one way", 5 * time.Second, func(s *simulation) (func() error, error) {
		return s.weather(s.anyLink(), weather{cut: true}), nil
	}},
	{"a coordinator is cut off", 5 * time.Second, func(s *simulation) (func() error, error) {
		host := s.anyNode().host
		var ends []func() error
		for _, other := range s.farm.nodes {
			if other.host != host {
				ends = append(ends, s.weather(link{host, other.host}, weather{cut: true}), s.weather(link{other.host, host}, weather{cut: true}))
			}
		}
		return all(ends), nil
	}},
	{"a coordinator hears nothing", 5 * time.Second, func(s *simulation) (func() error, error) {
		host := s.anyNode().host
		var ends []func() error
		for _, other := range s.farm.nodes {
			ends = append(ends, s.weather(link{other.host, host}, weather{cut: true}))
		}
		return all(ends), nil
	}},
	{"a link is slow", 10 * time.Second, func(s *simulation) (func() error, error) {
		return s.weather(s.anyLink(), weather{delay: s.upTo(400 * time.Millisecond)}), nil
	}},
	{"a link loses what it carries", 10 * time.Second, func(s *simulation) (func() error, error) {
		return s.weather(s.anyLink(), weather{loss: 0.05 + s.random.Float64()/3}), nil
	}},
	{"a coordinator is killed", 4 * time.Second, crashing(false)},
	{"a coordinator is killed", 4 * time.Second, crashing(false)},
	{"a coordinator loses its power", 8 * time.Second, crashing(true)},
	{"a coordinator loses its power", 8 * time.Second, crashing(true)},
	{"all coordinators lose their power", 2 * time.Second, func(s *simulation) (func() error, error) {
		var ends []func() error
		for _, n := range s.farm.nodes {
			if !n.up() {
				continue
			}
			end, err := s.crash(n, true)
			if err != nil {
				return nil, err
			}
			ends = append(ends, end)
		}
		return all(ends), nil
	}},
	{"a disk is full", 4 * time.Second, func(s *simulation) (func() error, error) { return s.disk(true, 0), nil }},
	{"a disk is slow", 6 * time.Second, func(s *simulation) (func() error, error) { return s.disk(false, s.upTo(500*time.Millisecond)), nil }},
	{"the store takes no shift in full", 40 * time.Second, func(s *simulation) (func() error, error) {
		if s.farm.full.Swap(true) {
			return nil, nil
		}
		return func() error { s.farm.full.Store(false); return nil }, nil
	}},
	{"a worker is killed", 6 * time.Second, func(s *simulation) (func() error, error) {
		w := s.farm.workers[s.random.IntN(len(s.farm.workers))]
		if w.stop == nil {
			return nil, nil
		}
		return s.lose(w), nil
	}},
	{"a worker is lost that builds a shift", 10 * time.Second, func(s *simulation) (func() error, error) {
		w := s.shifting(building)
		time.Sleep(s.upTo(100 * time.Millisecond)) // some of it is in the log
		return s.lose(w), nil
	}},
	{"a worker is lost that has committed to a shift", 20 * time.Second, func(s *simulation) (func() error, error) { return s.lose(s.shifting(committed)), nil }},
	{"the leader loses its power while a shift is built", 4 * time.Second, func(s *simulation) (func() error, error) {
		if s.shifting(building) == nil {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // the farm waits a second for a silent coordinator
		defer cancel()
		view, err := s.front.client.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
		synctest.Wait()
		for _, n := range s.farm.nodes {
			if err == nil && n.name == view.Leader && n.up() {
				return s.crash(n, true)
			}
		}
		return nil, nil
	}},
}

// lose ends a worker; end starts it again. Of the private pool one is away at a time, because the
// farm refuses builds for which too few are there.
func (s *simulation) lose(w *worker) (end func() error) {
	if w == nil || w.pool == poolHouse && slices.ContainsFunc(s.farm.workers, func(o *worker) bool { return o.pool == poolHouse && o.stop == nil }) {
		return nil
	}
	w.crash()
	return func() error { w.start(); return nil }
}

// shifting waits a little for a worker that is so far with a shift, and returns it.
func (s *simulation) shifting(t turn) *worker {
	for range 100 {
		for _, w := range s.farm.workers {
			w.mu.Lock()
			now := w.turn
			w.mu.Unlock()
			if now == t && w.stop != nil {
				return w
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

func all(ends []func() error) func() error {
	return func() error {
		for _, end := range ends {
			if err := end(); err != nil {
				return err
			}
		}
		return nil
	}
}

func (s *simulation) upTo(d time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(d))) + 1
}

func (s *simulation) anyNode() *node { return s.farm.nodes[s.random.IntN(len(s.farm.nodes))] }

// anyLink is one between coordinators, or between one and a worker or the front.
func (s *simulation) anyLink() link {
	a, b := s.anyNode().host, s.anyNode().host
	if a == b {
		b = frontHost
		if s.random.IntN(3) > 0 {
			b = s.farm.workers[s.random.IntN(len(s.farm.workers))].host
		}
	}
	if s.random.IntN(2) == 0 {
		a, b = b, a
	}
	return link{a, b}
}

func (s *simulation) weather(l link, w weather) (end func() error) {
	s.farm.net.set(l, w)
	return func() error { s.farm.net.set(l, weather{}); return nil }
}

func (s *simulation) disk(full bool, slow time.Duration) (end func() error) {
	n := s.anyNode()
	n.mu.Lock()
	d := n.disk
	n.mu.Unlock()
	if d == nil {
		return nil
	}
	d.set(full, slow)
	return func() error { d.set(false, 0); return nil }
}

func crashing(power bool) func(*simulation) (func() error, error) {
	return func(s *simulation) (func() error, error) {
		n := s.anyNode()
		if !n.up() {
			return nil, nil
		}
		return s.crash(n, power)
	}
}

// crash ends a coordinator; end starts it again.
func (s *simulation) crash(n *node, power bool) (end func() error, err error) {
	if err := n.crash(power); err != nil {
		return nil, fmt.Errorf("crashing %s: %w", n.name, err)
	}
	return func() error {
		s.farm.net.back(n.host)
		n.start()
		return nil
	}, nil
}
