package raftfsm

import (
	"context"
	"fmt"
	"io"
	"sync"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// FSM is the farm's state machine. Each node applies the Raft entries to it in order.
type FSM struct {
	known knownSignatures

	mu      sync.RWMutex
	genesis *Genesis
	state   *State
	changed chan struct{} // closed, and replaced, by every Apply and Restore
	observe func(Applied)
	inspect func(*State, *Applied)
	topics  map[ID]*topic // the watchers' subscriptions, keyed by the id that is watched
}

// Observe sets a function that is called for every entry from now on, in order and under the state's lock.
// fn must return quickly. Call Observe before the first Apply.
func (f *FSM) Observe(fn func(Applied)) { f.observe = fn }

// Inspect sets a function that is called after every entry, in order and under the state's lock. Unlike the function of
// Observe, fn also gets the state after the entry. Both functions can be set at the same time.
func (f *FSM) Inspect(fn func(*State, *Applied)) { f.inspect = fn }

// New returns a cluster's state machine with no entries applied.
func New(g *Genesis) (*FSM, error) {
	if err := g.Validate(); err != nil {
		return nil, err
	}
	f := &FSM{genesis: g, changed: make(chan struct{})}
	var err error
	if f.state, err = initialState(g, cryptography{&f.known}); err != nil {
		return nil, fmt.Errorf("starting from genesis: %w", err)
	}
	return f, nil
}

// Apply applies one Raft entry and returns an outcome for each command. data is a canonical build.Batch.
func (f *FSM) Apply(index uint64, data []byte) []build.Outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.state.applyEntry(index, data)
	if f.observe != nil {
		f.observe(out)
	}
	if f.inspect != nil {
		f.inspect(f.state, &out)
	}
	f.announce()
	f.wakeFollowers(f.state.concerned)
	return out.Outcomes
}

func (f *FSM) announce() {
	close(f.changed)
	f.changed = make(chan struct{})
}

// Read calls fn with the state under the lock. fn must copy any data that it keeps.
func (f *FSM) Read(fn func(s *State)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	fn(f.state)
}

// Changed returns a channel that is closed at the next change. Call it before reading
// the state, so that you miss no change.
func (f *FSM) Changed() <-chan struct{} {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.changed
}

// Applied returns the index of the last entry applied and the state hash after it.
func (f *FSM) Applied() (index uint64, hash ID) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.index, f.state.root
}

// WaitApplied waits until this node has applied the entry at index.
func (f *FSM) WaitApplied(ctx context.Context, index uint64) error {
	for {
		changed := f.Changed()
		if at, _ := f.Applied(); at >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("waiting for entry %d to be applied: %w", index, ctx.Err())
		}
	}
}

// Snapshot encodes the state as it is now.
func (f *FSM) Snapshot() (index uint64, raw []byte) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.index, wire.Encode(snapshot{f.state})
}

// SnapshotWith is like Snapshot, but first calls `also` with the state. No entry is applied between that call and the
// snapshot.
func (f *FSM) SnapshotWith(also func(*State)) (index uint64, hash ID, raw []byte) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	also(f.state)
	return f.state.index, f.state.root, wire.Encode(snapshot{f.state})
}

// Restore replaces the state with that of a snapshot.
func (f *FSM) Restore(r io.Reader) error {
	s, err := restore(f.genesis, f.state.verify, r)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s.retained = f.state.retained
	f.state = s
	f.announce()
	f.wakeFollowers(&concernedSet{everyone: true})
	return nil
}
