package consensus

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// hazard runs three raft nodes over TCP, sends the leader the heartbeat of a
// newer term, as the cluster's new leader would, and at once proposes an entry.
// It returns the term the node led and the term it wrote the entry with, 0 if it
// refused it.
func hazard(t *testing.T, wrap func(*raft.NetworkTransport) raft.Transport) (led, wrote uint64) {
	var members raft.Configuration
	var trans []*raft.NetworkTransport
	for i := range 3 {
		tr, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 2, 10*time.Second, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		trans = append(trans, tr)
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i)), Address: tr.LocalAddr()})
	}
	elected := make(chan int, 64) // nobody is elected so often before the test ends
	var nodes []*raft.Raft
	var logs []*raft.InmemStore
	for i := range trans {
		c := raft.DefaultConfig()
		c.LocalID, c.Logger = members.Servers[i].ID, hclog.NewNullLogger()
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 300*time.Millisecond, 300*time.Millisecond, 300*time.Millisecond
		log := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		tr := wrap(trans[i])
		if err := raft.BootstrapCluster(c, log, log, snapshots, tr, members); err != nil {
			t.Fatal(err)
		}
		r, err := raft.NewRaft(c, &raft.MockFSM{}, log, log, snapshots, tr)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Shutdown().Error() }()
		nodes, logs = append(nodes, r), append(logs, log)
		go func() {
			for leads := range r.LeaderCh() {
				if leads {
					elected <- i
				}
			}
		}()
	}
	leader := <-elected
	for nodes[leader].Apply([]byte("a"), time.Second).Error() != nil {
		leader = <-elected // a busy machine deposed it before it had led anybody
	}
	led = nodes[leader].CurrentTerm()
	rival := (leader + 1) % 3
	var resp raft.AppendEntriesResponse
	if err := trans[rival].AppendEntries(members.Servers[leader].ID, trans[leader].LocalAddr(), &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(members.Servers[rival].ID), Addr: []byte(trans[rival].LocalAddr())},
		Term:      led + 1,
	}, &resp); err != nil {
		t.Fatal(err)
	}
	_ = nodes[leader].Apply([]byte("X"), time.Second).Error()
	last, err := logs[leader].LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if logs[leader].GetLog(i, &l) == nil && string(l.Data) == "X" {
			return led, l.Term
		}
	}
	return led, 0
}

// With raft's own transport, a leader that is no longer leader writes an entry with a term
// that it never led (hashicorp/raft issue 695). With ours it refuses the entry. When the
// library is fixed, the first half of this test fails, and our transport can be removed.
func TestDeposedLeaderWritesNothing(t *testing.T) {
	const tries = 4
	shown := 0
	for range tries {
		if led, wrote := hazard(t, func(n *raft.NetworkTransport) raft.Transport { return n }); wrote > led {
			shown++
		}
	}
	t.Logf("raft's own transport: %d of %d wrote an entry in a term they never led", shown, tries)
	if shown == 0 {
		t.Error("raft's own transport no longer has the bug: check whether the library is fixed")
	}
	for range tries {
		// In a later term it may have been elected again.
		if led, wrote := hazard(t, func(n *raft.NetworkTransport) raft.Transport { return newsOnly(n) }); wrote != 0 && wrote <= led+1 {
			t.Errorf("led term %d, wrote an entry in term %d", led, wrote)
		}
	}
}

// committed returns what a follower applies that has an entry of a leader which could not commit it,
// when a newer leader tells it of other entries that are committed, before it sends them.
func committed(t *testing.T, wrap func(*raft.NetworkTransport) raft.Transport) (applied []string) {
	listen := func() *raft.NetworkTransport {
		tr, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 2, 10*time.Second, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tr.Close() })
		return tr
	}
	leader, follower := listen(), listen()
	members := raft.Configuration{Servers: []raft.Server{{ID: "leader", Address: leader.LocalAddr()}, {ID: "follower", Address: follower.LocalAddr()}}}
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "follower", hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout = time.Hour, time.Hour
	log, snapshots, fsm := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), &raft.MockFSM{}
	if err := raft.BootstrapCluster(c, log, log, snapshots, follower, members); err != nil { // this is entry 1
		t.Fatal(err)
	}
	if err := log.StoreLogs([]*raft.Log{{Index: 2, Term: 1, Data: []byte("agreed")}, {Index: 3, Term: 2, Data: []byte("never committed")}}); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(c, fsm, log, log, snapshots, follower)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Shutdown().Error() }()
	var answer raft.AppendEntriesResponse
	if err := wrap(leader).AppendEntries("follower", follower.LocalAddr(), &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr())},
		Term:      3, PrevLogEntry: 2, PrevLogTerm: 1, LeaderCommitIndex: 3,
	}, &answer); err != nil || !answer.Success {
		t.Fatalf("%+v, %v", answer, err)
	}
	for uint64(len(fsm.Logs())) < r.CommitIndex()-1 { // raft counts an entry as applied too early
		time.Sleep(time.Millisecond)
	}
	for _, entry := range fsm.Logs() {
		applied = append(applied, string(entry))
	}
	return applied
}

// With raft's own transport, a follower applies an entry that was never committed. When the library
// is fixed, the first half of this test fails, and our transport need not mend it.
func TestFollowersApplyOnlyWhatIsCommitted(t *testing.T) {
	if got := committed(t, func(n *raft.NetworkTransport) raft.Transport { return n }); len(got) != 2 {
		t.Errorf("raft's own transport no longer has the bug: check whether the library is fixed; it applied %q", got)
	}
	if got := committed(t, func(n *raft.NetworkTransport) raft.Transport { return newsOnly(n) }); len(got) != 1 || got[0] != "agreed" {
		t.Errorf("applied %q", got)
	}
}

// raft finds these methods by type assertion, so nobody would notice if one were missing.
func TestTransportKeepsPreVoteAndClose(t *testing.T) {
	var tr raft.Transport = transport{}
	if _, ok := tr.(raft.WithPreVote); !ok {
		t.Error("pre-vote is lost")
	}
	if _, ok := tr.(raft.WithClose); !ok {
		t.Error("Close is lost")
	}
}
