package sim

import (
	"errors"
	"net"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// sicknesses are faults that a process lives through. They last long enough for a coordinator to turn
// clients away or to hand the lead over.
var sicknesses = []fault{
	{"a disk hangs", 12 * time.Second, func(s *simulation) (func() error, error) { return s.anyNode().hang(), nil }},
	{"a coordinator's port for clients is closed", 12 * time.Second, func(s *simulation) (func() error, error) {
		return s.farm.net.closePort(net.JoinHostPort(s.anyNode().host, grpcPort)), nil
	}},
	{"a coordinator's port for Raft is closed", 12 * time.Second, func(s *simulation) (func() error, error) {
		return s.farm.net.closePort(net.JoinHostPort(s.anyNode().host, raftPort)), nil
	}},
	{"a coordinator stands still", 12 * time.Second, func(s *simulation) (func() error, error) {
		n := s.anyNode()
		thaw := n.hang()
		if thaw == nil {
			return nil, nil
		}
		return all(append(s.isolate(n.host), thaw)), nil
	}},
	{"a worker is cut off", 8 * time.Second, func(s *simulation) (func() error, error) {
		if w := s.farm.workers[s.random.IntN(len(s.farm.workers))]; w.pool != poolHouse { // see lose
			return all(s.isolate(w.host)), nil
		}
		return nil, nil
	}},
	{"a bit flips in Raft's log", 2 * time.Second, func(s *simulation) (func() error, error) {
		n := s.anyNode()
		if !n.up() || s.rotten != nil && s.rotten != n { // a majority must keep each entry
			return nil, nil
		}
		s.rotten = n
		end, err := s.crash(n, false)
		if err != nil {
			return nil, err
		}
		return end, s.rot(filepath.Join(n.dir(n.lives+1), "raft", "raft.db"))
	}},
}

// isolate cuts the links between a host and all coordinators, workers and the front.
func (s *simulation) isolate(host string) (ends []func() error) {
	others := []string{frontHost}
	for _, n := range s.farm.nodes {
		others = append(others, n.host)
	}
	for _, w := range s.farm.workers {
		others = append(others, w.host)
	}
	for _, other := range others {
		if other != host {
			ends = append(ends, s.weather(link{host, other}, weather{cut: true}), s.weather(link{other, host}, weather{cut: true}))
		}
	}
	return ends
}

// hang lets writes wait until end is called, which is nil if the disk hangs already or is not open.
func (n *node) hang() (end func() error) {
	n.mu.Lock()
	d := n.disk
	n.mu.Unlock()
	if d == nil {
		return nil
	}
	thawed := make(chan struct{})
	if !d.hung.CompareAndSwap(nil, &thawed) {
		return nil
	}
	return func() error {
		d.hung.Store(nil)
		close(thawed)
		return nil
	}
}

// closePort resets the connections to an address and refuses new ones, until end is called.
func (n *network) closePort(address string) (end func() error) {
	if _, closed := n.closed.LoadOrStore(address, true); closed {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for e := range n.ends {
		if e.local == place(address) || e.remote == place(address) {
			e.fail(syscall.ECONNRESET)
			delete(n.ends, e)
		}
	}
	return func() error { n.closed.Delete(address); return nil }
}

// rot flips a bit in one of the newest entries of a log that is not open.
func (s *simulation) rot(path string) (err error) {
	log, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	last, err := log.LastIndex()
	var l raft.Log
	if err != nil || last == 0 || log.GetLog(last-s.random.Uint64N(min(last, 8)), &l) != nil || len(l.Data) == 0 {
		return err
	}
	l.Data[s.random.IntN(len(l.Data))] ^= 1 << s.random.IntN(8)
	return log.StoreLog(&l)
}
