package consensus

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// gate sits between raft and its transport. It holds messages back in both directions until
// the cluster is founded (founding.go). While raft installs a snapshot, the gate answers
// heartbeats itself (installing.go).
type gate struct {
	transport
	rpcs   chan raft.RPC // the messages for raft
	closed chan struct{} // closed by Close
	once   sync.Once

	founding *founding
	store    *store
	owing    atomic.Bool // true from dropping damaged entries until the log has its old length again (logrepair.go)

	running chan struct{} // closed once raft is set
	raft    *raft.Raft    // read only after running is closed

	mu         sync.Mutex
	installing *installation // nil unless raft is installing a snapshot; guarded by mu
	turned     chan struct{} // closed when the installing field next changes; guarded by mu
}

func newGate(t transport, f *founding, st *store) *gate {
	g := &gate{
		transport: t, founding: f, store: st, rpcs: make(chan raft.RPC), closed: make(chan struct{}),
		running: make(chan struct{}), turned: make(chan struct{}),
	}
	g.owing.Store(st.lacksDroppedEntries())
	go g.receive()
	return g
}

// attach tells the gate which raft it serves.
func (g *gate) attach(r *raft.Raft) {
	g.raft = r
	close(g.running)
}

// Consumer implements raft.Transport.
func (g *gate) Consumer() <-chan raft.RPC { return g.rpcs }

// RequestPreVote implements raft.WithPreVote. It sends nothing before the cluster is founded, or while
// this node's disk fails. That keeps the node from starting an election, because raft starts one only
// after it has won a majority of pre-votes.
func (g *gate) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if _, failure := g.store.bolt.trouble(); !g.founding.done() || failure != nil {
		return nil // not granted
	}
	return g.transport.RequestPreVote(id, target, args, resp)
}

// Close implements raft.WithClose.
func (g *gate) Close() error {
	g.once.Do(func() { close(g.closed) })
	return g.transport.Close()
}

// receive dispatches incoming messages. Each message gets its own goroutine, so that a message that
// waits for raft does not delay the others.
func (g *gate) receive() {
	for {
		select {
		case rpc := <-g.transport.Consumer():
			go g.take(rpc)
		case <-g.closed:
			return
		}
	}
}

func (g *gate) take(rpc raft.RPC) {
	if q, ok := rpc.Command.(*raft.RequestPreVoteRequest); ok && isQuestion(q) {
		g.answer(rpc)
		return
	}
	if g.fromFormerMember(rpc) {
		rpc.Respond(nil, errFormer)
		return
	}
	if !g.founding.done() {
		rpc.Respond(nil, errFounding)
		return
	}
	switch m := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		g.vote(rpc, &m.RPCHeader)
	case *raft.RequestPreVoteRequest:
		g.vote(rpc, &m.RPCHeader)
	case *raft.TimeoutNowRequest:
		if g.owing.Load() {
			rpc.Respond(nil, errOwed)
			return
		}
		g.pass(rpc)
	case *raft.InstallSnapshotRequest:
		g.install(rpc, m)
	case *raft.AppendEntriesRequest:
		if isHeartbeat(m) {
			g.heartbeat(rpc, m)
			return
		}
		g.pass(rpc)
	default:
		g.pass(rpc)
	}
}

// answer replies to a peer with this node's founding stage.
func (g *gate) answer(rpc raft.RPC) {
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header(), Term: g.founding.stageAsTerm(g.term)}, nil)
}

// pass hands a message to raft.
func (g *gate) pass(rpc raft.RPC) {
	select {
	case g.rpcs <- rpc:
	case <-g.closed:
	}
}

func header() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax} }
