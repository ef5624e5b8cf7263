package selfcheck

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
)

// healthy is what a sees in a farm of n without a fault.
func healthy(n int, leader string) observation {
	s := observation{self: "a", voters: n, raft: consensus.Health{Leader: leader}, applied: 9}
	for _, name := range []string{"b", "c"}[:n-1] {
		s.peers = append(s.peers, peer{name: name, id: name, votes: true, timed: true, pulse: &gavelv1.PulseResponse{Applied: 9, Leader: leader, Sound: true, Well: true}})
	}
	return s
}

type change func(*observation)

func all(change func(*peer)) change {
	return func(s *observation) {
		for i := range s.peers {
			change(&s.peers[i])
		}
	}
}

func first(change func(*peer)) change { return func(s *observation) { change(&s.peers[0]) } }

func TestVerdicts(t *testing.T) {
	var (
		unled    = func(s *observation) { s.raft.Leader = "" }
		stalls   = func(s *observation) { s.raft.Stalled = time.Minute }
		fails    = func(s *observation) { s.raft.Failure = syscall.ENOSPC }
		full     = func(s *observation) { s.store = errors.New("no room") }
		readOnly = func(s *observation) { s.failed = syscall.EROFS }
		waits    = func(s *observation) { s.raft.Waiting = time.Minute }
		silent   = func(p *peer) { p.pulse, p.silent = nil, status.Error(codes.Unavailable, "") }
		refuses  = func(p *peer) { p.pulse, p.silent, p.offset = nil, status.Error(codes.Unauthenticated, ""), -time.Hour }
		sick     = func(p *peer) { p.pulse.Sound, p.pulse.Well = false, false }
		lost     = func(p *peer) { p.pulse.Leader, p.pulse.Well = "", false }
		ahead    = func(p *peer) { p.pulse.Applied++ }
		complain = func(p *peer) { p.pulse.Unreached, p.pulse.Well = []string{"a"}, false }
	)
	for name, c := range map[string]struct {
		nodes          int
		leader         string
		changes        []change
		fault          string
		fenced, resign bool
	}{
		"an idle leader":                    {3, "a", nil, "", false, false},
		"an idle follower":                  {3, "b", nil, "", false, false},
		"a follower is gone":                {3, "a", []change{first(silent)}, "", false, false},
		"cut off from Raft":                 {3, "b", []change{unled}, "cut off", true, false},
		"cut off from all":                  {3, "b", []change{unled, all(silent)}, "cut off", true, false},
		"a long election":                   {3, "b", []change{unled, all(lost)}, "no coordinator leads", false, false},
		"an election after a death":         {3, "b", []change{unled, all(lost), first(silent)}, "no coordinator leads", false, false},
		"behind":                            {3, "b", []change{all(ahead)}, "behind the leader b", true, false},
		"a follower's disk hangs":           {3, "b", []change{stalls}, "does not answer", true, false},
		"a follower's disk is full":         {3, "b", []change{fails}, "no space", true, false},
		"all disks are slow":                {3, "b", []change{stalls, all(sick)}, "does not answer", false, false},
		"all disks are slow, and it leads":  {3, "a", []change{stalls, all(sick)}, "does not answer", false, false},
		"the leader's store is full":        {3, "a", []change{full}, "no room", false, true},
		"all stores are full":               {3, "a", []change{full, all(sick)}, "no room", false, false},
		"all stores and its own log fail":   {3, "b", []change{full, fails, all(sick)}, "cannot write Raft's log", false, false},
		"the probe knows why its log fails": {3, "b", []change{full, fails, readOnly, all(sick)}, "read-only", false, false},
		"only the probe fails":              {3, "a", []change{readOnly}, "read-only", false, true},
		"alone with a hung disk":            {1, "a", []change{stalls}, "does not answer", false, false},
		"alone with a full disk":            {1, "a", []change{unled, fails}, "no space", false, false},
		"alone, and commands wait":          {1, "a", []change{waits}, "waiting", false, false},
		"the leader's port is closed":       {3, "a", []change{all(complain)}, "", false, true},
		"one follower misses the leader":    {3, "a", []change{first(complain)}, "", false, false},
		"it is that follower":               {3, "b", []change{first(silent)}, "b does not answer at its port", true, false},
		"the leader reaches no port":        {3, "a", []change{all(silent)}, "", false, true},
		"the only follower's port is shut":  {2, "a", []change{all(silent)}, "", false, false},
		"its clock is wrong":                {3, "b", []change{all(refuses)}, "clock is 1h0m0s ahead of most other coordinators", true, false},
		"the clock of the leader is wrong":  {3, "b", []change{first(refuses)}, "clock of b is 1h0m0s behind", true, false},
		"the clock of a follower is wrong":  {3, "a", []change{first(refuses)}, "", false, false},
		"it leads with a clock that is off": {3, "a", []change{all(refuses)}, "clock", true, true},
	} {
		s := healthy(c.nodes, c.leader)
		for _, change := range c.changes {
			change(&s)
		}
		var j judge
		var v *verdict
		for look := 1; look <= 2*slowLooks; look++ {
			if v = j.evaluate(s); look < actLooks && (v.fenced != nil || v.resign != nil) {
				t.Errorf("%s: it acts at look %d", name, look)
			}
		}
		if (v.fault == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(v.fault), c.fault) || (v.fenced != nil) != c.fenced || (v.resign != nil) != c.resign {
			t.Errorf("%s: fault %v, fenced %v, resigns %v", name, v.fault, v.fenced, v.resign)
		}
		if v = j.evaluate(healthy(c.nodes, c.leader)); name != "behind" && (v.fault != nil || v.resign != nil || !v.well) {
			t.Errorf("%s: afterwards %+v", name, v)
		}
	}
}

// A follower of a busy farm is always some entries behind, and its disk is often slow for a moment.
func TestSlownessIsNoFault(t *testing.T) {
	var j judge
	for look := range 200 {
		s := healthy(3, "b")
		s.applied, s.peers[0].pulse.Applied = uint64(look), uint64(look+behindLooks-1)
		if look%actLooks != 0 {
			s.raft.Stalled = time.Minute
		}
		if v := j.evaluate(s); v.fault != nil {
			t.Fatalf("look %d: %v", look, v.fault)
		}
	}
}
