package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// propose has n commands acknowledged and returns their request ids.
func (c *cluster) propose(at *Node, n int) (sent [][16]byte) {
	c.t.Helper()
	for range n {
		m := command()
		if err := insist(testContext(c.t), func() *Node { return at }, m); err != nil {
			c.t.Fatal(err)
		}
		sent = append(sent, m.Request)
	}
	return sent
}

// holds waits until a node has applied exactly these commands.
func (c *cluster) holds(name string, want [][16]byte) {
	c.t.Helper()
	f := c.fsms[name]
	if err := f.wait(testContext(c.t), func(s fakeState) bool { return len(s.Requests) >= len(want) }); err != nil {
		c.t.Fatalf("%s has %d of %d commands: %v", name, len(f.requests()), len(want), err)
	}
	if !slices.Equal(f.requests(), want) {
		c.t.Errorf("%s has other commands than were acknowledged", name)
	}
}

func (c *cluster) lose(name string) {
	c.t.Helper()
	c.stop(name)
	if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
		c.t.Fatal(err)
	}
}

// open is start for a node that may be refused.
func (c *cluster) open(name string) (*Node, error) {
	c.fsms[name] = newFakeFSM()
	n, err := Open(c.config(name))
	if err == nil {
		c.wires.mu.Lock()
		c.wires.nodes[name] = n
		c.wires.mu.Unlock()
	}
	return n, err
}

// Two of three coordinators had confirmed commands. Then one of them lost its disk while
// the other was down. The third did not have the commands, the empty one voted for it, and
// the commands were lost. Now the empty node is refused, whether its peer is running when
// it starts or comes later, and the commands are back as soon as the node that has them is.
func TestMemberWithoutItsDiskIsRefused(t *testing.T) {
	for _, peerFirst := range []bool{true, false} {
		c := newCluster(t, 3)
		c.start()
		leader, followers := c.leader(testContext(t))
		holder, lost, behind := leader.config.Name, followers[0].config.Name, followers[1].config.Name
		sent := c.propose(leader, 3)
		c.stop(behind)
		sent = append(sent, c.propose(leader, 20)...)
		c.stop(holder)
		c.lose(lost)
		var err error
		if peerFirst {
			c.start(behind)
			_, err = c.open(lost)
		} else {
			var n *Node
			if n, err = c.open(lost); err != nil {
				t.Fatalf("refused while nobody could tell: %v", err)
			}
			c.start(behind)
			select {
			case err = <-n.Failed():
			case <-testContext(t).Done():
				t.Fatal("a member without its disk takes part")
			}
			c.stop(lost)
		}
		if !errors.Is(err, ErrForgotten) {
			t.Fatalf("a member without its disk, its peer first %v: %v", peerFirst, err)
		}
		if _, err := c.open(lost); !errors.Is(err, ErrForgotten) {
			t.Fatalf("tried again: %v", err)
		}
		c.start(holder)
		c.leader(testContext(t))
		c.holds(behind, sent)
	}
}

// The votes are in the log, so a node that has only its snapshots is refused too.
func TestMemberWithoutItsLogIsRefused(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	leader, _ := c.leader(testContext(t))
	c.propose(leader, 3)
	if err := leader.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	name := leader.config.Name
	c.stop(name)
	if err := os.Remove(filepath.Join(c.dir, name, "raft.db")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.open(name); !errors.Is(err, ErrForgotten) {
		t.Errorf("a member without its log: %v", err)
	}
}

// The steps in docs/spec/STORAGE.md for a coordinator that has lost its disk work.
func TestMemberComesBackWithTheLeadersLog(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	leader, followers := c.leader(testContext(t))
	first, lost := leader.config.Name, followers[0].config.Name
	sent := c.propose(leader, 10)
	c.lose(lost)
	sent = append(sent, c.propose(leader, 10)...)
	c.stop(followers[1].config.Name)
	c.stop(first) // last: nothing is decided after it
	if err := os.CopyFS(filepath.Join(c.dir, lost), os.DirFS(filepath.Join(c.dir, first))); err != nil {
		t.Fatal(err)
	}
	c.start(lost, followers[1].config.Name) // the two are a majority, and neither led
	leader, _ = c.leader(testContext(t))
	sent = append(sent, c.propose(leader, 1)...)
	c.start(first)
	for _, p := range c.peers {
		c.holds(p.Name, sent)
	}
}

// The members of a new cluster start one after the other, and one is restarted meanwhile.
func TestMembersStartAtDifferentTimes(t *testing.T) {
	c := newCluster(t, 3)
	c.start(c.peers[0].Name)
	c.start(c.peers[1].Name)
	c.stop(c.peers[1].Name)
	c.start(c.peers[1].Name)
	for _, p := range c.peers[:2] {
		if n := c.node(p.Name); n.founding.done() || n.Status().Term > 1 {
			t.Errorf("%s takes part in a cluster that lacks a member", p.Name)
		}
	}
	c.start(c.peers[2].Name)
	leader, _ := c.leader(testContext(t))
	sent := c.propose(leader, 5)
	for _, p := range c.peers {
		c.holds(p.Name, sent)
	}
}
