package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These are the errors of Propose.
var (
	// ErrNoLeader means that nothing was proposed. Try again, here or at another node.
	ErrNoLeader = errors.New("the cluster has no leader at the moment")
	// ErrBusy means that nothing was proposed, because too many calls are
	// waiting. Try again later.
	ErrBusy = errors.New("too many commands are waiting")
	// ErrOutcomeUnknown means that the commands may or may not be applied, now or
	// later. Send the same commands again, with the same request ids.
	ErrOutcomeUnknown = errors.New("the outcome is unknown")
	// ErrRefused means that nothing was proposed, because the call itself is
	// invalid. A retry will not help.
	ErrRefused = errors.New("commands not proposed")
)

// call holds the commands of one caller. They stay together and in order in one Raft entry.
type call struct {
	commands []build.Command
	bytes    int
	direct   bool        // another node forwarded the call, so it must not be forwarded again
	settled  atomic.Bool // set when a batch takes the call or when the caller stops waiting, whichever is first
	reply    chan reply  // buffered, gets one reply
}

type reply struct {
	outcomes  []build.Outcome
	index     uint64
	forwarded bool
	err       error
}

// Propose proposes commands and waits until this node has applied them. It returns their outcomes and
// their Raft index. A follower forwards the commands to the leader. Commands of concurrent callers may
// share a Raft entry, but the commands of one call are never split. A call without commands is a
// barrier: it returns once this node has applied all entries committed before the call. Errors wrap
// ErrNoLeader, ErrBusy, ErrOutcomeUnknown or ErrRefused, or ctx's error if nothing was proposed.
func (n *Node) Propose(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	r, err := n.enqueue(ctx, commands, false)
	if err != nil {
		return nil, 0, err
	}
	if r.forwarded {
		if err := n.config.FSM.WaitApplied(ctx, r.index); err != nil {
			return nil, 0, fmt.Errorf("%w: the leader applied the commands at index %d, but this node has not applied them yet: %w", ErrOutcomeUnknown, r.index, err)
		}
	}
	return r.outcomes, r.index, nil
}

// ProposeHere is like Propose, for commands that another node forwarded. If this node is not the
// leader, ProposeHere returns ErrNoLeader instead of forwarding them again.
func (n *Node) ProposeHere(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	r, err := n.enqueue(ctx, commands, true)
	return r.outcomes, r.index, err
}

// enqueue passes the commands to the batch loop and waits for its reply.
func (n *Node) enqueue(ctx context.Context, commands []build.Command, direct bool) (reply, error) {
	c := &call{commands: commands, direct: direct, reply: make(chan reply, 1)}
	if err := c.measure(); err != nil {
		return reply{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	select {
	case <-n.ctx.Done():
		return reply{}, fmt.Errorf("%w: this node is stopping", ErrNoLeader)
	default:
	}
	select {
	case n.calls <- c:
		n.barriers.queued(c)
	default:
		return reply{}, ErrBusy
	}
	var why error
	select {
	case r := <-c.reply:
		return r, r.err
	case <-ctx.Done():
		why = ctx.Err()
	case <-n.batching:
		why = errors.New("this node has stopped")
	}
	if c.settled.CompareAndSwap(false, true) {
		return reply{}, fmt.Errorf("waiting to propose: %w", why)
	}
	select {
	case r := <-c.reply: // prefer a reply that arrived at the same moment
		return r, r.err
	default:
		return reply{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, why)
	}
}

// measure sets c.bytes. It fails if the commands exceed a limit of one Raft entry, or include a tick.
func (c *call) measure() error {
	if len(c.commands) > build.MaxBatch {
		return fmt.Errorf("%d commands in one call, at most %d are allowed", len(c.commands), build.MaxBatch)
	}
	for i := range c.commands {
		m := &c.commands[i]
		if m.Type == build.TypeTick {
			return errors.New("only the leader may propose ticks")
		}
		if len(m.Payload) > build.MaxPayloadBytes || len(m.Signature) > build.MaxSignatureBytes {
			return fmt.Errorf("the %v command is too large: its payload has %d bytes (limit %d), and its signature has %d (limit %d)", m.Type, len(m.Payload), build.MaxPayloadBytes, len(m.Signature), build.MaxSignatureBytes)
		}
		c.bytes += commandOverheadBytes + len(m.Payload) + len(m.Signature)
	}
	if c.bytes > maxEntryBytes {
		return fmt.Errorf("%d bytes of commands in one call, at most %d are allowed", c.bytes, maxEntryBytes)
	}
	return nil
}

// batchLoop proposes one batch after the other until the node stops. While one entry is in flight, new
// calls queue up for the next batch.
func (n *Node) batchLoop() {
	defer close(n.batching)
	var forwarding errgroup.Group
	forwarding.SetLimit(maxLingering)
	defer forwarding.Wait()
	var first *call
	for {
		if first == nil {
			select {
			case first = <-n.calls:
			case <-n.ctx.Done():
				return
			}
		}
		n.barriers.awaitTurn(n.ctx, first)
		var batch []*call
		batch, first = n.gather(nil, first)
		switch {
		case len(batch) == 0:
		case first != nil || !n.unhurried(batch):
			n.proposeBatch(batch)
		case n.raft.State() == raft.Leader:
			batch, first = n.linger(batch)
			n.proposeBatch(batch)
		default: // the leader may keep this batch until it has the next one
			forwarding.Go(func() error { n.proposeBatch(batch); return nil })
		}
	}
}

// gather adds `first` and the waiting calls to a batch, up to the size limits of one Raft entry. It returns the
// batch and the first call that did not fit, if any. It drops calls whose callers stopped waiting.
func (n *Node) gather(batch []*call, first *call) (_ []*call, next *call) {
	commands, bytes := 0, 0
	for _, c := range batch {
		commands += len(c.commands)
		bytes += c.bytes
	}
	for c := first; ; {
		if commands+len(c.commands) > build.MaxBatch || bytes+c.bytes > maxEntryBytes {
			return batch, c
		}
		if c.settled.CompareAndSwap(false, true) {
			batch = append(batch, c)
			commands += len(c.commands)
			bytes += c.bytes
		}
		select {
		case c = <-n.calls:
		default:
			return batch, nil
		}
	}
}

// proposeBatch proposes one batch if this node is the leader. Otherwise it forwards the batch to the leader.
func (n *Node) proposeBatch(batch []*call) {
	if n.raft.State() == raft.Leader {
		n.undecided.begin()
		outcomes, index, err := n.commitWithTick(concat(batch))
		n.undecided.end(err)
		replyToBatch(batch, outcomes, index, false, err)
		return
	}
	var direct, own []*call
	for _, c := range batch {
		if c.direct {
			direct = append(direct, c)
		} else {
			own = append(own, c)
		}
	}
	replyToBatch(direct, nil, 0, false, fmt.Errorf("%w: node %s is not the leader", ErrNoLeader, n.config.Name))
	if len(own) > 0 {
		n.undecided.begin()
		outcomes, index, err := n.forward(concat(own))
		n.undecided.end(err)
		replyToBatch(own, outcomes, index, true, err)
	}
}

// commitWithTick is like commit, but first proposes a tick if the farm's clock is stale. A tick is the command that advances that clock.
func (n *Node) commitWithTick(commands []build.Command) ([]build.Outcome, uint64, error) {
	stale, age := n.ticker.stale()
	if !stale || len(commands) == 0 && !n.ticker.behind() {
		return n.commit(commands)
	}
	tick := n.ticker.nextTick(false)
	if age > clockAge { // wait for the tick, or the commands might see an old time and accept an expired invitation
		if err := n.tick(tick); err != nil {
			n.ticker.markLost()
			return nil, 0, fmt.Errorf("%w: the farm's clock could not be updated: %v", ErrNoLeader, err)
		}
		return n.commit(commands)
	}
	ticked := n.apply(n.tickOf(tick)) // do not wait, so that Raft writes the tick and the commands to disk together
	outcomes, index, err := n.commit(commands)
	if n.await(ticked) != nil {
		n.ticker.markLost()
	}
	return outcomes, index, err
}

func concat(batch []*call) []build.Command {
	var out []build.Command
	for _, c := range batch {
		out = append(out, c.commands...)
	}
	return out
}

// replyToBatch sends each call of a batch the outcomes of that call's own commands.
func replyToBatch(batch []*call, outcomes []build.Outcome, index uint64, forwarded bool, err error) {
	for _, c := range batch {
		r := reply{index: index, forwarded: forwarded, err: err}
		if err == nil {
			r.outcomes = outcomes[:len(c.commands):len(c.commands)]
			outcomes = outcomes[len(c.commands):]
		}
		c.reply <- r
	}
}

// commit proposes commands as one Raft entry, and waits until this node has applied the entry. If this node loses leadership,
// Raft ends the wait.
func (n *Node) commit(commands []build.Command) ([]build.Outcome, uint64, error) {
	future := n.apply(commands)
	switch err := n.await(future); {
	case err == nil:
		n.restart.replayed.Store(true)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return nil, 0, fmt.Errorf("%w: %w", ErrNoLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return nil, 0, fmt.Errorf("%w: %w", ErrBusy, err)
	default:
		return nil, 0, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	outcomes, ok := future.Response().([]build.Outcome)
	if !ok || len(outcomes) != len(commands) {
		// A retry would not help, because the state machine has a bug.
		panic(fmt.Sprintf("consensus: the state machine got %d commands but returned a %T of length %d, want one outcome for each command", len(commands), future.Response(), len(outcomes)))
	}
	return outcomes, future.Index(), nil
}

// apply submits commands to Raft as one entry, and does not wait for the commit.
func (n *Node) apply(commands []build.Command) raft.ApplyFuture {
	return n.raft.Apply(wire.Encode(&build.Batch{Commands: commands}), enqueueTimeout)
}

// await is like future.Error, but also returns when the node stops. This is needed because Raft never resolves the future of
// an entry that is committed but not yet applied at shutdown.
func (n *Node) await(future raft.Future) error {
	answer := make(chan error, 1)
	go func() { answer <- future.Error() }()
	select {
	case err := <-answer:
		return err
	case <-n.stopped:
	}
	select {
	case err := <-answer:
		return err
	default:
		return raft.ErrRaftShutdown
	}
}

// forward sends commands to the leader. It stops waiting when the leader changes, because
// the old leader may be dead and would delay all later commands.
func (n *Node) forward(commands []build.Command) ([]build.Outcome, uint64, error) {
	leader, ok := n.Leader()
	if !ok || leader.RaftID() == n.config.id() {
		return nil, 0, ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(n.ctx, forwardTimeout)
	defer cancel()
	go func() {
		defer cancel()
		n.whileLeading(ctx, leader)
	}()
	outcomes, index, err := n.config.Forwarder.Forward(ctx, leader, commands)
	switch {
	case errors.Is(err, ErrNoLeader), errors.Is(err, ErrBusy):
		return nil, 0, fmt.Errorf("forwarding to %s: %w", leader.Name, err)
	case errors.Is(err, ErrOutcomeUnknown):
		return nil, 0, fmt.Errorf("forwarding to %s: %w", leader.Name, err)
	case err != nil:
		return nil, 0, fmt.Errorf("forwarding to %s: %w: %w", leader.Name, ErrOutcomeUnknown, err)
	case len(outcomes) != len(commands):
		return nil, 0, fmt.Errorf("forwarding to %s: %w: the leader returned %d outcomes for %d commands", leader.Name, ErrOutcomeUnknown, len(outcomes), len(commands))
	}
	return outcomes, index, nil
}

// whileLeading blocks until this node no longer sees `leader` as the leader, or until ctx ends.
func (n *Node) whileLeading(ctx context.Context, leader Peer) {
	for {
		changed := n.LeaderChanged()
		if now, ok := n.Leader(); !ok || now.RaftID() != leader.RaftID() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// tick proposes a command that advances farm time. The command bypasses the queue, so it never waits for other commands and
// is never forwarded.
func (n *Node) tick(t build.Tick) error {
	_, _, err := n.commit(n.tickOf(t))
	return err
}

// flushTime proposes a tick, so that farm time catches up after the cluster was idle.
func (n *Node) flushTime(ctx context.Context) {
	if n.ticker.behind() {
		_, _, _ = n.ProposeHere(ctx, nil) // on an empty call, commitWithTick proposes the tick and handles a failure
	}
}

// tickOf encodes a tick as the commands of one Raft entry. A command's request id is the Raft term followed by a counter, so
// the id is unique without randomness.
func (n *Node) tickOf(t build.Tick) (entry []build.Command) {
	for _, part := range splitTick(t) {
		c := build.Command{Version: build.Version, Type: build.TypeTick, Payload: wire.Encode(&part)}
		binary.BigEndian.PutUint64(c.Request[:8], n.raft.CurrentTerm())
		binary.BigEndian.PutUint64(c.Request[8:], n.ticks.Add(1))
		entry = append(entry, c)
	}
	return entry
}
