package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// penalty is the record of a worker that has penalty points for wrong results in a private pool.
type penalty struct {
	Worker ID
	Points uint32 // at most build.SuspensionPoints; may be 0 only if Shifts is above 0
	Build  ID     // the build that last added points
	Shifts uint32 // number of builds in which the worker answered the client directly, before the verdict, and was then outvoted
	Shift  ID     // the last such build
}

// Code encodes or decodes the value in its canonical form.
func (p *penalty) Code(c *wire.Coder) {
	c.Bytes32(&p.Worker)
	c.U32(&p.Points)
	c.Bytes32(&p.Build)
	c.U32(&p.Shifts)
	c.Bytes32(&p.Shift)
}

func (ps *participants) codePenalties(c *wire.Coder) {
	codeByID(c, &ps.penalties, MaxAccounts, func(p *penalty) ID { return p.Worker })
}

// penalise gives penalty points to the workers of a settled build.
func (s *State) penalise(b *build.Build) {
	if pool, _ := s.markets.pool(b.Terms.Pool); pool.Lane != build.LaneHouse || !b.Rules.Has(build.RuleSuspension) {
		return
	}
	var challenged *build.Build
	if b.Contest != nil {
		challenged, _ = s.builds.build(b.Contest.Build)
	}
	b.Points(challenged, func(worker ID, points int) { s.participants.penalise(b, worker, points) })
}

// addPoints adds to a worker's penalty points, or subtracts from them if points is negative. A suspended worker's
// points do not change until the worker is reinstated.
func (ps *participants) addPoints(worker, by ID, points int) {
	p := ps.penalties[worker]
	switch {
	case p == nil && points < 0, ps.suspended(worker), ps.workers[worker] == nil: // a challenge may convict a worker whose record is already closed
		return
	case p == nil:
		p = &penalty{Worker: worker}
		ps.penalties[worker] = p
	}
	if points > 0 {
		p.Build = by
	}
	if p.Points = uint32(min(max(0, int(p.Points)+points), build.SuspensionPoints)); p.Points == 0 && p.Shifts == 0 {
		delete(ps.penalties, worker)
	}
	ps.touch(kindPenalty, worker)
}

func (ps *participants) suspended(worker ID) bool {
	p := ps.penalties[worker]
	return p != nil && p.Points >= build.SuspensionPoints
}

// reinstate clears a worker's penalty points, which ends its suspension.
func (ps *participants) reinstate(m *build.Reinstate) build.Outcome {
	if ps.workers[m.Worker] == nil {
		return build.Refuse(build.CodeUnknownAccount, "%s is not a registered worker (gavel worker list shows the workers)", ps.name(m.Worker))
	}
	delete(ps.penalties, m.Worker)
	ps.touch(kindPenalty, m.Worker)
	return build.Outcome{Subject: m.Worker}
}

// skipsSuspended reports whether w should get no work in a private pool because w is suspended. It returns false
// if the pool has no other usable worker, because a suspended worker is then used as a last resort.
func (s *State) skipsSuspended(pool *build.Pool, w *build.Worker) bool {
	if pool.Lane != build.LaneHouse || !s.Suspended(w.ID) {
		return false
	}
	for _, o := range s.participants.everyWorker() {
		if o.In(pool) && !o.Absent && !o.Draining && !s.Suspended(o.ID) {
			return true
		}
	}
	return false
}

// Suspended reports whether a worker is suspended. Until the admin reinstates the worker, a private pool
// gives it work only if the pool has too few other workers.
func (s *State) Suspended(worker ID) bool { return s.participants.suspended(worker) }

// PenaltyPoints returns a worker's points for wrong results, and the build that
// last added points.
func (s *State) PenaltyPoints(worker ID) (points uint32, by ID) { return s.participants.points(worker) }

func (ps *participants) points(worker ID) (points uint32, by ID) {
	if p := ps.penalties[worker]; p != nil {
		return p.Points, p.Build
	}
	return 0, ID{}
}
