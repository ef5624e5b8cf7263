package consensus

import (
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// While a follower's raft receives and restores a snapshot, it does nothing else. Heartbeats would
// wait, and a leader that needs this follower for its majority would step down after Timing.Lease. So
// the gate answers the heartbeats meanwhile. The gate changes nothing in raft, and answers only for
// the term in which raft accepted the snapshot. Raft cannot enter another term before the snapshot is
// done.

// installation is a snapshot that raft is installing.
type installation struct{ term uint64 }

// install passes a snapshot to raft and tracks when raft starts and finishes installing it.
func (g *gate) install(rpc raft.RPC, m *raft.InstallSnapshotRequest) {
	in := &installation{term: m.Term}
	reply := make(chan raft.RPCResponse, 1)
	g.pass(raft.RPC{Command: m, Reader: &firstReadHook{Reader: rpc.Reader, began: func() { g.beginInstall(in) }}, RespChan: reply})
	select {
	case r := <-reply:
		g.endInstall(in)
		rpc.RespChan <- r // the channel is buffered
	case <-g.closed:
	}
}

// firstReadHook is a reader that calls `began` before the first read. Raft reads a snapshot both to install it
// and to discard it, so `began` must tell the two cases apart.
type firstReadHook struct {
	io.Reader
	once  sync.Once
	began func()
}

func (w *firstReadHook) Read(p []byte) (int, error) {
	w.once.Do(w.began)
	return w.Reader.Read(p)
}

// beginInstall records that raft has started to install a snapshot. It runs in raft's main loop, so the term
// cannot change during the call.
func (g *gate) beginInstall(in *installation) {
	if g.term() != in.term {
		return // raft refused the snapshot, because its sender is no longer the leader
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.installing = in
	g.wakeHeartbeats()
}

func (g *gate) endInstall(in *installation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.installing == in {
		g.installing = nil
		g.wakeHeartbeats()
	}
}

// wakeHeartbeats wakes the waiting heartbeats. The caller must hold g.mu.
func (g *gate) wakeHeartbeats() {
	close(g.turned)
	g.turned = make(chan struct{})
}

// term returns raft's term, or 0 if raft never ran.
func (g *gate) term() uint64 {
	select {
	case <-g.running:
		return g.raft.CurrentTerm()
	case <-g.closed:
		return 0
	}
}

func isHeartbeat(m *raft.AppendEntriesRequest) bool {
	return len(m.Entries) == 0 && m.PrevLogEntry == 0 && m.PrevLogTerm == 0 && m.LeaderCommitIndex == 0
}

// heartbeat passes a heartbeat to raft. While raft is installing a snapshot from the
// same leader, the gate answers instead.
func (g *gate) heartbeat(rpc raft.RPC, m *raft.AppendEntriesRequest) {
	for {
		g.mu.Lock()
		in, turned := g.installing, g.turned
		g.mu.Unlock()
		if in != nil && in.term == m.Term && g.term() == m.Term {
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header(), Term: m.Term, Success: true}, nil)
			return
		}
		select {
		case g.rpcs <- rpc:
			return
		case <-turned:
		case <-g.closed:
			return
		}
	}
}
