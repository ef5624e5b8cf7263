package consensus

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Every configuration of four nodes, every wanted one, and every set of nodes that answer.
func TestMovesKeepAMajorityAndArrive(t *testing.T) {
	servers := func(code int) (out []Seat) {
		for _, id := range []string{"a", "b", "c", "d"} {
			if code%3 > 0 {
				out = append(out, Seat{ID: id, Votes: code%3 == 2})
			}
			code /= 3
		}
		return out
	}
	for code := range 27 * 81 * 8 {
		leader, have, want, up := "a", servers(code%27*3+2), servers(code/27%81), code/27/81<<1|1
		follows := func(id string) bool { return up>>(id[0]-'a')&1 == 1 }
		works := func(all []Seat) bool {
			lead := 0
			for _, s := range all {
				if s.Votes && follows(s.ID) {
					lead++
				} else if s.Votes {
					lead--
				}
			}
			return lead > 0
		}
		if !works(have) {
			continue
		}
		for steps := 0; ; steps++ {
			m, s := nextMove(leader, have, want, follows)
			if m == stay {
				break
			}
			if m == yield {
				leader = s.ID
			} else {
				have = slices.DeleteFunc(have, func(h Seat) bool { return h.ID == s.ID })
				if m != drop {
					have = append(have, Seat{ID: s.ID, Votes: m == promote})
				}
			}
			if own, _ := serverOf(have, leader); !own.Votes || !works(have) || steps > 9 || m == promote && !follows(s.ID) {
				t.Fatalf("case %d: %s %s leaves %v", code, m, s.ID, have)
			}
		}
		missing := slices.ContainsFunc(want, func(w Seat) bool { return follows(w.ID) && !slices.Contains(have, w) })
		if works(want) && (missing || len(have) != len(want)) {
			t.Fatalf("case %d ends with %v, want %v", code, have, want)
		}
	}
}

// growing is a cluster that its first node founds alone.
type growing struct{ *cluster }

func newGrowing(t *testing.T, n int) growing {
	c := growing{newCluster(t, n)}
	for i, p := range c.peers {
		if err := errors.Join(Prepare(filepath.Join(c.dir, p.Name)), c.open(i)); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c growing) open(i int) error {
	name := c.peers[i].Name
	c.fsms[name] = newFakeFSM()
	config := c.config(name)
	config.Peers, config.Find, config.Joins, config.Prepared = c.peers[i:i+1], (&Config{Peers: c.peers}).peer, i > 0, true
	n, err := Open(config)
	if err == nil {
		c.wires.mu.Lock()
		defer c.wires.mu.Unlock()
		c.wires.nodes[name] = n
	}
	return err
}

// setVoters returns when these nodes are all the voters, and each that runs knows it.
func (c growing) setVoters(ctx context.Context, voters ...int) {
	c.t.Helper()
	var want []Seat
	for _, i := range voters {
		want = append(want, Seat{c.peers[i].Name, c.peers[i].RaftAddr, true})
	}
	for done := false; !done; time.Sleep(10 * time.Millisecond) {
		done = true
		for i, p := range c.peers {
			n := c.node(p.Name)
			if n == nil {
				continue
			}
			_, err := n.Reseat(func() []Seat { return want })
			if ctx.Err() != nil {
				c.t.Fatalf("%s has %v, want %v: %v", p.Name, n.Seats(), want, err)
			}
			same := slices.EqualFunc(n.Seats(), want, func(a, b Seat) bool { return a.ID == b.ID && a.Votes })
			done = done && (same || !slices.Contains(voters, i))
		}
	}
}

// A node is away while the founder is replaced. It comes back when only the new member runs.
func TestNodeThatWasAwayVotesForANewMember(t *testing.T) {
	t.Parallel()
	c, ctx, m := newGrowing(t, 4), testContext(t), command()
	c.setVoters(ctx, 0, 1, 2)
	c.stop("coordinator-2")
	c.setVoters(ctx, 1, 2, 3)
	if err := insist(ctx, func() *Node { return c.node("coordinator-4") }, m); err != nil {
		t.Fatal(err)
	}
	c.stop("coordinator-1")
	c.stop("coordinator-3")
	c.stop("coordinator-4")
	if err := errors.Join(c.open(1), c.open(3)); err != nil {
		t.Fatal(err)
	}
	if err := c.fsms["coordinator-2"].wait(ctx, func(s fakeState) bool { return slices.Contains(s.Requests, m.Request) }); err != nil {
		t.Fatal(err)
	}
}

func TestLostDiskIsNoticedWithoutPeers(t *testing.T) {
	c := newGrowing(t, 2)
	for i, p := range c.peers {
		c.stop(p.Name)
		if err := os.RemoveAll(filepath.Join(c.dir, p.Name)); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := c.open(i); !errors.Is(err, ErrForgotten) {
				t.Fatalf("%s starts with %v", p.Name, err)
			}
		}
	}
}

// The leader resigns and stops. Its successor is then alone, and pre-vote keeps its term from growing.
func TestResignAndPreVote(t *testing.T) {
	t.Parallel()
	c, ctx := newGrowing(t, 2), testContext(t)
	c.setVoters(ctx, 0, 1)
	leader, others := c.leader(ctx)
	for !leader.Resign() { // a busy machine may miss the time
		if ctx.Err() != nil {
			t.Fatal("the leader does not resign")
		}
		time.Sleep(10 * time.Millisecond)
		leader, others = c.leader(ctx)
	}
	left := others[0]
	if leader.Leads() {
		t.Fatal("it leads after it has resigned")
	}
	c.stop(leader.config.Name)
	term := left.Status().Term
	for left.Status().State != "candidate" && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
	}
	time.Sleep(50 * time.Millisecond)
	if s := left.Status(); s.State != "candidate" || s.Term != term {
		t.Errorf("%+v, want a candidate in term %d", s, term)
	}
}
