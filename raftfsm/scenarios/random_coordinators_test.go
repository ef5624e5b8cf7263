package scenarios

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Members join, die, are removed and go on alone at random while builds of all lanes are in every state. Each
// build keeps the key that it began with, ends, and is certified once. The judge recomputes each.
func TestMembersChangeAtRandom(t *testing.T) {
	longtest.Slow(t)
	for i, lane := range []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneHouse} {
		t.Run(fmt.Sprint(lane), func(t *testing.T) {
			t.Parallel()
			seed := 100*longtest.Seed(t) + uint64(i)
			c := &churn{oddities: newOddities(t, lane, seed, false), began: map[ID]beacon.GroupKey{}, crossed: map[build.State]int{}, lost: map[beacon.GroupKey]bool{}}
			c.bindKeys()
			recent := c.replicas[0].observe // keeps only the newest items
			c.log = c.certify()
			all := c.replicas[0].observe
			c.replicas[0].observe = func(a Applied) { recent(a); all(a) }
			if lane == build.LaneSpot {
				c.sharePools(seed)
			}
			for turn := range longtest.Runs(1_500, 200) {
				c.change()
				c.turn()
				c.follow()
				if turn%50 == 0 {
					c.sameAfterRestore()
				}
			}
			c.finish()
		})
	}
}

// churn is a farm whose coordinators come and go.
type churn struct {
	*oddities
	log     *certified
	joined  int
	began   map[ID]beacon.GroupKey   // of builds that have had a worker
	crossed map[build.State]int      // how often builds of old groups were seen in each state
	lost    map[beacon.GroupKey]bool // all groups that were lost; the state remembers only the newest maxFormerKeys
}

// change does something to the members, now and then. The present roster keeps a living majority,
// as Raft needs it.
func (c *churn) change() {
	s := c.state()
	m := s.Members()[c.rng.IntN(len(s.Members()))]
	switch p := c.rng.IntN(100); {
	case p < 4 && len(s.Coordinators()) < 4:
		c.send(c.joining(c.joined, fmt.Sprint("c", c.rng.IntN(6))))
		c.joined++
	case p < 4:
	case p < 10:
		c.send(c.removal(m.ID))
	case p < 11:
		c.send(c.command(c.admin, build.TypeHandover, &build.Handover{GiveUp: c.rng.IntN(2) == 0}))
	case p < 12, m.Standing == StandingLeaving:
		c.dead[m.ID] = true
	case p < 20 && len(s.ServingGroups()) > 0:
		c.loseNow()
	case p == 99 && s.Rules().Has(build.RuleRecovery) && !c.probe().Internals().OldGroupsFull:
		delete(c.dead, m.ID)
		c.must(c.recovery(m.Coordinator, c.admin, nil))
	case p < 50 && m.Standing == StandingCandidate && !c.dead[m.ID]:
		c.send(c.command(m.Key, build.TypeReady, &build.Ready{}))
	}
	if !c.canSign(s.Keys().Group.Key) {
		clear(c.dead)
	}
}

// loseNow has the old groups' time run out at once. Their builds are then stranded in any state,
// while in a minute nearly all would come to wait for the same draw.
func (c *churn) loseNow() {
	for _, r := range c.replicas {
		r.ExpireOldGroups()
	}
	c.tick(1)
}

// follow notes the key of each build that has begun, and wants it to stay.
func (c *churn) follow() {
	s := c.state()
	for _, key := range c.probe().Internals().LostKeys {
		c.lost[key] = true
	}
	for _, b := range s.Live() {
		if c.probe().OfOldGroup(b.ID) {
			c.crossed[b.State]++
		}
		if len(b.Attempts) == 0 || b.Stranded() {
			continue
		}
		key := s.SignerOf(Demand{Build: b.ID})
		if was, ok := c.began[b.ID]; ok && was != key {
			c.t.Fatalf("build %x has changed its key in %v", b.ID[:4], b.State)
		}
		c.began[b.ID] = key
	}
}

// sameAfterRestore starts the second replica again from the first one's snapshot.
func (c *churn) sameAfterRestore() {
	c.same()
	_, raw := c.replicas[0].Snapshot()
	c.replicas = append(c.replicas[:1], c.startReplica())
	check(c.t, c.replicas[1].Restore(bytes.NewReader(raw)))
	c.same()
}

// finish lets all builds and changes end, and checks what the log has got.
func (c *churn) finish() {
	s := c.state()
	for _, m := range s.Members() {
		c.dead[m.ID] = c.dead[m.ID] && m.Standing == StandingLeaving
	}
	c.settleAll()
	for range 3 {
		c.tick(lostMillis)
		for all := c.coordinatorCommands(); len(all) > 0; all = c.coordinatorCommands() {
			c.must(all[0])
		}
	}
	c.follow()
	c.sameAfterRestore()
	changes := func(m Member) bool {
		return m.Standing == StandingReady || m.Standing == StandingRemoving || m.Standing == StandingLeaving
	}
	if old := c.probe().Internals().OldGroups; old > 0 || slices.ContainsFunc(s.Members(), changes) {
		c.t.Errorf("%d old groups are left, and the members %+v", old, s.Members())
	}
	for _, w := range s.Workers() {
		if w.Engaged != 0 {
			c.t.Errorf("%s still has %d assignments", w.Name, w.Engaged)
		}
	}
	var certified, rosters, stranded uint64
	for i, item := range c.log.items {
		if item.Roster != nil {
			rosters++
			if r := &item.Roster.Roster; r.Recovery != nil {
				continue
			} else if h := c.log.items[i-1].Handover; h == nil || h.New != r.GroupKey || h.Old != r.OldKey {
				c.t.Errorf("roster %d does not follow its handover", rosters)
			}
		}
		if item.Certified == nil {
			continue
		}
		certified++
		t := c.log.transcript(c.t, item.Certified.Build)
		if t.Build.Stranded() {
			stranded++
		} else if key, ok := c.began[t.Build.ID]; ok && key != t.GroupKey {
			c.t.Errorf("build %x ended under another key", t.Build.ID[:4])
		}
		if !bytes.HasPrefix(t.GroupKey[:], item.Certified.Certificate.Signature[32:]) && !c.lost[t.GroupKey] {
			c.t.Errorf("build %x is certified by another key", t.Build.ID[:4])
		}
	}
	if certified != s.Submitted() || rosters != s.RosterVersion() {
		c.t.Errorf("the log has %d of %d builds and %d of %d rosters", certified, s.Submitted(), rosters, s.RosterVersion())
	}
	c.t.Logf("%d rosters, %d lost groups, %d builds, %d stranded; under old keys: %v", rosters, len(c.lost), certified, stranded, c.crossed)
	if longtest.Whole() && stranded == 0 {
		c.t.Error("no build was stranded: the test does not reach it")
	}
}
