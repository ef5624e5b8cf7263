package selfcheck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/consensus"
)

// observation holds the facts about the node and its peers that one health check has collected.
type observation struct {
	self    string // its id in Raft
	voters  int
	raft    consensus.Health
	applied uint64
	hung    error // a probe of its directories does not return
	failed  error // a probe of its directories fails
	store   error // its store does not work
	peers   []peer
}

// verdict is the conclusion about the node's health from all checks so far.
type verdict struct {
	// These fields are reported to the peers; see gavelv1.PulseResponse.
	leader      string
	sound, well bool
	unreached   []string

	fault      error    // why the node is not ready
	fenced     error    // why it turns clients away
	full       bool     // its disk or its store takes no writes
	deaf       bool     // it leads, and its followers cannot reach it
	resign     error    // why it should hand the lead over
	successors []string // to whom
	peers      []peer
}

// errNoLeader is the fault of a node that hears no leader.
var errNoLeader = errors.New("no coordinator leads, or this coordinator is cut off from the leader: more than half of the coordinators must run and reach each other")

// judge turns a series of health observations into verdicts. It reads no clock and has no side effects.
type judge struct {
	faulty, better, alone, unfit int // for how many looks in a row each has held

	goal    uint64 // an entry that the leader had applied
	lacking int    // for how many looks this node has lacked it
	fenced  bool
}

// countStreak updates and returns the number of consecutive health checks in which a condition was true.
func countStreak(looks *int, holds bool) int {
	*looks++
	if !holds {
		*looks = 0
	}
	return *looks
}

func (j *judge) evaluate(s observation) *verdict {
	full := cmp.Or(s.store, s.failed)
	v := &verdict{leader: s.raft.Leader, peers: s.peers, full: full != nil}
	for _, p := range s.peers {
		if p.silent != nil {
			v.unreached = append(v.unreached, p.id)
		}
	}
	clock := s.clockFault()
	own, link := cmp.Or(s.diskFault(), clock), j.linkFault(s)
	fault := cmp.Or(own, link, full)
	v.sound, v.well = own == nil && full == nil, fault == nil

	// A node that only lacks room goes on serving: uploads move on by themselves, and reads are right.
	grave := own != nil || link != nil
	better := countStreak(&j.better, grave && s.betterPeer() || clock != nil) // with a wrong clock it gets no pulses
	alone := countStreak(&j.alone, s.raft.Leader == "" && s.majorityWithout())
	// An old state does not get newer when the others lose their leader too.
	if j.fenced = better >= actLooks || alone >= aloneLooks || j.fenced && link != nil; j.fenced {
		v.fenced = fault
	}

	switch faulty := countStreak(&j.faulty, fault != nil); {
	case j.fenced, faulty >= slowLooks, faulty >= actLooks && (s.raft.Leader == "" || s.raft.Failure != nil || full != nil):
		v.fault = fault
	case s.raft.Waiting > waitLimit:
		v.fault = fmt.Errorf("commands have been waiting for a Raft commit for more than %v", waitLimit)
	}

	var unfit error
	if s.raft.Leader == s.self {
		var unreachable error
		v.successors, v.deaf, unreachable = s.succession()
		unfit = cmp.Or(own, full, unreachable)
	}
	if countStreak(&j.unfit, unfit != nil && len(v.successors) > 0) >= actLooks {
		v.resign = unfit
	}
	return v
}

// diskFault returns an error if the node cannot write Raft's log, or if a disk hangs. It never returns the store's error,
// because all coordinators may share that, and a load balancer keeps them then.
func (s *observation) diskFault() error {
	switch {
	case s.raft.Failure != nil:
		return cmp.Or(s.failed, fmt.Errorf("it cannot write Raft's log: %w", s.raft.Failure))
	case s.raft.Stalled > stallLimit:
		return errors.New("the disk of Raft's log does not answer")
	}
	return s.hung
}

// clockFault returns an error if this node's clock differs so much from a majority's clocks that tokens are refused.
func (s *observation) clockFault() error {
	var against []peer
	for _, p := range s.peers {
		if p.votes && p.timed && p.offset.Abs() > clockLimit {
			against = append(against, p)
		}
	}
	if len(against) == 0 || 2*len(against) <= s.voters {
		return nil
	}
	return fmt.Errorf("its clock is %s most other coordinators' clocks; set the time", describeSkew(-against[0].offset))
}

// describeSkew describes how far one clock is ahead of or behind another. It rounds to 10 s, so that the text does not change
// with every pulse.
func describeSkew(ahead time.Duration) string {
	by := ahead.Abs().Round(10 * time.Second).String()
	if ahead < 0 {
		return by + " behind"
	}
	return by + " ahead of"
}

// linkFault returns an error if this node has no working link to a leader. That is so if it knows no leader, if the
// leader does not answer it, or if it keeps lagging behind the entries that the leader has applied.
func (j *judge) linkFault(s observation) error {
	i := slices.IndexFunc(s.peers, func(p peer) bool { return p.id == s.raft.Leader })
	if countStreak(&j.lacking, s.applied < j.goal && i >= 0) == 0 {
		j.goal = 0
	}
	switch {
	case s.raft.Leader == "":
		return errNoLeader
	case i < 0:
		return nil
	}
	leader := s.peers[i]
	if j.goal == 0 {
		j.goal = leader.pulse.GetApplied()
	}
	switch {
	case leader.silent != nil:
		return fmt.Errorf("it cannot send commands to the leader: %s", leader.silence())
	case j.lacking >= behindLooks:
		return fmt.Errorf("it is behind the leader %s", leader.name)
	}
	return nil
}

// silence describes why a peer did not answer.
func (p *peer) silence() string {
	switch code := status.Code(p.silent); {
	case code == codes.Unauthenticated && p.timed && p.offset.Abs() > clockWarning:
		return fmt.Sprintf("%s refuses its calls, because the clock of %[1]s is %s its own", p.name, describeSkew(p.offset))
	case code == codes.Unauthenticated, code == codes.PermissionDenied:
		return fmt.Sprintf("%s refuses its calls: %s", p.name, status.Convert(p.silent).Message())
	}
	return p.name + " does not answer at its port for clients"
}

// betterPeer reports whether another voter is healthy enough to serve clients, and does not depend on this node as its
// leader.
func (s *observation) betterPeer() bool {
	return slices.ContainsFunc(s.peers, func(p peer) bool {
		return p.votes && p.pulse.GetWell() && p.pulse.Leader != s.self
	})
}

// majorityWithout reports whether the other voters might have elected a leader without this node's knowledge.
func (s *observation) majorityWithout() bool {
	n := 0
	for _, p := range s.peers {
		if p.votes && (p.pulse == nil || p.pulse.Leader != "") {
			n++
		}
	}
	return 2*n > s.voters
}

// succession returns the voters that could take over from this node as leader.
//
// It also returns an error if this node seems cut off, in one of two ways. Either most of the voters that answer say
// that they cannot reach this node, and then `deaf` is true. Or there are at least two other voters, and this node
// reaches none of them.
func (s *observation) succession() (successors []string, deaf bool, unreachable error) {
	var silent []string
	answer, complain := 0, 0
	for _, p := range s.peers {
		switch {
		case !p.votes:
		case p.silent != nil:
			silent = append(silent, p.id)
		default:
			answer++
			if slices.Contains(p.pulse.GetUnreached(), s.self) {
				complain++
			}
			if p.pulse.GetSound() && !p.differs {
				successors = append(successors, p.id)
			}
		}
	}
	switch {
	case 2*complain > answer:
		return successors, true, errors.New("the other coordinators cannot reach its client port")
	case answer == 0 && len(silent) >= 2:
		return silent, false, errors.New("it cannot reach the client port of any other coordinator")
	}
	return successors, false, nil
}

// remarks returns one sentence for each fault that the node has found in itself or in its connection to a peer.
func (v *verdict) remarks() (all []string) {
	if v.fenced != nil {
		all = append(all, "it turns clients away: "+v.fenced.Error())
	} else if v.fault != nil {
		all = append(all, v.fault.Error())
	}
	for _, p := range v.peers {
		if p.differs {
			all = append(all, "its state differs from that of "+p.name)
		}
		if p.timed && p.offset.Abs() > clockWarning {
			all = append(all, fmt.Sprintf("its clock is %s that of %s", describeSkew(-p.offset), p.name))
		}
	}
	return all
}
