package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// closedAnswerMillis is how long a worker has to answer a roll call (a liveness check) that was started because the
	// worker closed its connection.
	closedAnswerMillis = 1000
	// startMillis is how long a worker with a reusable invitation may take from joining to registering.
	startMillis = 60_000
)

// attendance tracks which workers are present, under build.RuleAttendance.
//
// A worker that is sick, leaving or gone gets the flag build.Worker.Draining, which means that it takes no new work
// (see change for an exception). It does not get the flag Absent. Random draws skip Absent workers, so a worker could
// otherwise influence a draw by leaving.
type attendance struct {
	*basis
	participants *participants
	keyrings     *keyrings

	byWorker map[ID]*Presence
	invited  map[ID]*build.Reusable // by invitation, also those with build.SingleUse

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	due  map[ID]int64 // each worker's Presence.Due, if not 0
	away map[ID]bool  // workers that are leaving or gone
	sick map[ID]bool

	reusable map[ID]*build.Reusable // the invitations of `invited` that admit many workers

	went bool // a worker was marked gone in this entry
}

// Presence records whether a worker is present, and why it takes no work.
type Presence struct {
	Worker     ID
	Invitation ID // the reusable invitation that the worker joined with, or zero
	// ForgetMillis is how long after the worker has gone its record expires. Payee is the account that then gets the
	// worker's credits. Both are copied from the reusable invitation with which the worker joined, so they outlast that
	// invitation.
	ForgetMillis int64
	Payee        ID

	Process        [16]byte // the id of the worker's newest process
	Starts         uint64   // how many processes the worker has started
	TwinWallMillis int64    // when a process last reported that a second process uses the same key

	Drains  bool // the worker drained itself with TypeUpdate
	Held    bool // the admin has drained the worker
	Leaving bool // the worker's process is draining, or has said goodbye
	Gone    bool // the worker has said goodbye, or has missed a roll call
	Goodbye bool
	Expired bool  // the worker no longer has its name or counts towards worker limits; kept while builds involve it
	Since   int64 // farm time at which the worker was marked gone
	// Due is the farm time at which the record moves to its next stage, or 0. There are three such moves, in
	// this order: the worker is marked gone, the record expires, and the record is deleted.
	Due int64

	Sickness build.Sickness // what the worker's present process has last said; only under build.RuleHealth
}

// Code encodes or decodes the value in its canonical form.
func (p *Presence) Code(c *wire.Coder) {
	for _, v := range []*ID{&p.Worker, &p.Invitation, &p.Payee} {
		c.Bytes32(v)
	}
	c.Bytes16(&p.Process)
	c.U64(&p.Starts)
	for _, v := range []*int64{&p.ForgetMillis, &p.TwinWallMillis, &p.Since, &p.Due} {
		c.I64(v)
	}
	for _, v := range []*bool{&p.Drains, &p.Held, &p.Leaving, &p.Gone, &p.Goodbye} {
		c.Bool(v)
	}
	p.codeLastByte(c)
}

// codeLastByte encodes or decodes one byte with Expired in the lowest bit and Sickness in the higher bits. This layout
// keeps a healthy worker's record the same as in data format 12.
func (p *Presence) codeLastByte(c *wire.Coder) {
	last := uint8(p.Sickness) << 1
	if p.Expired {
		last |= 1
	}
	c.U8(&last)
	if sickness := build.Sickness(last >> 1); sickness > build.SickSandbox {
		c.Refuse("a worker's presence has the unknown %v", sickness)
	} else if c.Decoding() {
		p.Expired, p.Sickness = last&1 != 0, sickness
	}
}

// Called reports whether a roll call (a liveness check) is waiting for the worker's answer. A worker that sends no
// command in time is marked gone.
func (p *Presence) Called() bool { return p.Due > 0 && !p.Gone && !p.Expired }

// Presence returns the record of whether a worker is present, and why it takes no work.
func (s *State) Presence(worker ID) Presence { return s.attendance.presenceOf(worker) }

// presenceOf returns a worker's record, or the initial record if it has none.
func (at *attendance) presenceOf(worker ID) Presence {
	if p := at.byWorker[worker]; p != nil {
		return *p
	}
	w := at.participants.peek(worker)
	return Presence{Worker: worker, Drains: w != nil && w.Draining}
}

func (at *attendance) gone(worker ID) bool { return at.away[worker] && at.byWorker[worker].Gone }

// hasLeft reports whether a worker is gone or its record has expired.
func (at *attendance) hasLeft(worker ID) bool { p := at.presenceOf(worker); return p.Gone || p.Expired }

// change edits a worker's presence record, and marks the worker Draining if it should get no new work. A leased worker
// is not drained when it leaves, because it must serve the lease holder for the whole period. Such a worker still gets
// work, and is fined if it does not do that work.
func (at *attendance) change(worker ID, do func(p *Presence)) {
	p := at.presenceOf(worker)
	do(&p)
	at.byWorker[worker] = &p
	at.indexPresence(&p)
	if w := at.participants.peek(worker); w != nil {
		w.Draining = p.Drains || p.Held || p.Expired || at.sick[worker] || at.away[worker] && w.LeasedTo == ID{}
		at.touch(kindWorker, worker)
	}
}

// drainUnleased stops new work for leaving or gone workers whose lease has just ended, by marking them as Draining.
// They were not marked earlier, because a leased worker must serve the account that has leased it until the lease ends.
func (at *attendance) drainUnleased() {
	for k := range at.touched { // workers are independent, so the order does not matter
		if k.kind != kindWorker || !at.away[k.id] {
			continue
		}
		if w := at.participants.peek(k.id); w != nil && w.LeasedTo == (ID{}) {
			w.Draining = true
		}
	}
}

func (at *attendance) indexPresence(p *Presence) {
	delete(at.due, p.Worker)
	if p.Due > 0 {
		at.due[p.Worker] = p.Due
	}
	delete(at.away, p.Worker)
	if p.Leaving || p.Gone {
		at.away[p.Worker] = true
	}
	delete(at.sick, p.Worker)
	if p.Sickness != build.Healthy {
		at.sick[p.Worker] = true
	}
	at.touch(kindPresence, p.Worker)
}

// reportHealth records that a worker has become sick, or has recovered. A worker that was drained by itself or by the
// admin stays drained after it recovers.
func (at *attendance) reportHealth(worker ID, m *build.Health) build.Outcome {
	if at.sickness(worker) != m.Sickness {
		at.change(worker, func(p *Presence) { p.Sickness = m.Sickness })
	}
	return build.Outcome{Subject: worker}
}

func (at *attendance) sickness(worker ID) build.Sickness { return at.presenceOf(worker).Sickness }

// setDrains records whether a worker has asked to drain.
func (at *attendance) setDrains(worker ID, drains bool) {
	if at.byWorker[worker] != nil {
		at.change(worker, func(p *Presence) { p.Drains = drains })
	}
}

// mayReturn checks whether a gone worker may become present again. It refuses if the worker joined with a
// reusable invitation, and that invitation has reached its limit of workers.
func (at *attendance) mayReturn(worker ID) build.Outcome {
	if p := at.presenceOf(worker); p.Gone && !p.Expired && !at.participants.suspended(worker) {
		return at.checkInvitationLimit(p.Invitation)
	}
	return build.Outcome{}
}

// markPresent marks a worker as present after it has sent a command, and ends any roll call. The argument `registered`
// is true if the command is a registration or announces a new process. Only such a command brings back a worker that
// has said goodbye. A worker stays gone if its record has expired, or if mayReturn refuses it.
func (at *attendance) markPresent(worker ID, registered bool) {
	p := at.byWorker[worker]
	if p == nil || p.Expired || !registered && (p.Goodbye || !p.Gone && !p.Called()) || at.mayReturn(worker).Code != build.Done {
		return
	}
	at.change(worker, func(p *Presence) {
		p.Gone, p.Goodbye, p.Since, p.Due, p.Leaving = false, false, 0, 0, p.Leaving && !registered
	})
}

// arrive records that a worker has started a new process. An earlier process that is still running sees the change and
// exits. The new process starts as healthy, because a process of an earlier release never reports its health.
func (at *attendance) arrive(worker ID, m *build.Arrive) build.Outcome {
	if at.presenceOf(worker).Process != m.Process {
		at.change(worker, func(p *Presence) { p.Process, p.Starts, p.Sickness = m.Process, p.Starts+1, build.Healthy })
		at.markPresent(worker, true)
	}
	return build.Outcome{Subject: worker}
}

// leave records one step in the shutdown of a worker's process. drains is true if this step makes the
// worker start draining.
func (at *attendance) leave(worker ID, m *build.Leave) (drains bool, out build.Outcome) {
	switch p := at.presenceOf(worker); {
	case m.Step < build.LeaveDraining || m.Step > build.LeaveDisplaced:
		return false, build.Refuse(build.CodeMalformed, "unknown step %d in a worker's request to leave", m.Step)
	case m.Step == build.LeaveDisplaced:
		at.change(worker, func(p *Presence) { p.TwinWallMillis = at.wall })
	case m.Process != p.Process:
		return false, build.Refuse(build.CodeStale, "another process is now running with this worker's key")
	case m.Step == build.LeaveDraining:
		at.change(worker, func(p *Presence) { p.Leaving = true })
		drains = !p.Leaving
	default:
		at.change(worker, func(p *Presence) { p.Leaving, p.Goodbye = true, true })
		at.markGone(worker)
	}
	return drains, build.Outcome{Subject: worker}
}

// startRollCall starts a roll call (a liveness check) of the listed workers, except those that are gone. The workers must answer
// within the given number of milliseconds.
func (at *attendance) startRollCall(m *build.RollCall, within int64) build.Outcome {
	if m.Closed {
		within = min(within, closedAnswerMillis)
	}
	for _, id := range m.Workers {
		if p := at.presenceOf(id); at.participants.peek(id) != nil && !p.Gone && !p.Expired && (p.Due == 0 || at.now+within < p.Due) {
			at.change(id, func(p *Presence) { p.Due = at.now + within })
		}
	}
	return build.Outcome{}
}

// markGone marks a worker as gone. If the worker joined with a reusable invitation, markGone also schedules
// the worker's record to expire after ForgetMillis.
func (at *attendance) markGone(worker ID) {
	at.went = true
	at.change(worker, func(p *Presence) {
		if p.Gone || p.Expired {
			p.Gone = true
			return
		}
		p.Gone, p.Since, p.Due = true, at.now, 0
		if p.ForgetMillis > 0 {
			p.Due = at.now + p.ForgetMillis
		}
	})
}

// takeWent reports whether a worker was marked gone since the last call, and whether any worker is leaving
// or gone.
func (at *attendance) takeWent() (went, anyAway bool) {
	went, at.went = at.went, false
	return went, len(at.away) > 0
}

// overdue returns the sorted ids of the workers whose deadline in Presence.Due has passed.
func (at *attendance) overdue() []ID {
	due := map[ID]bool{}
	for id, t := range at.due { // the loop only fills a set, so the order does not matter
		if t <= at.now {
			due[id] = true
		}
	}
	return wire.SortedKeys(due, wire.Compare32)
}

func (at *attendance) nextDeadline() (next int64, ok bool) {
	for _, t := range at.due { // the loop finds a minimum, so the order does not matter
		if !ok || t < next {
			next, ok = t, true
		}
	}
	return next, ok
}

func (at *attendance) forget(worker ID) {
	delete(at.byWorker, worker)
	at.indexPresence(&Presence{Worker: worker})
}

func (at *attendance) record(k recordKey) wire.Record {
	if k.kind == kindReusable {
		return recordIn(at.invited, k.id)
	}
	return recordIn(at.byWorker, k.id)
}

func (at *attendance) codeAll(c *wire.Coder) {
	codeByID(c, &at.byWorker, MaxAccounts, func(p *Presence) ID { return p.Worker })
	codeByID(c, &at.invited, maxReusable+maxSingleUse, func(r *build.Reusable) ID { return r.Invitation.ID() })
}

func (at *attendance) rebuild() {
	at.due, at.away, at.sick = map[ID]int64{}, map[ID]bool{}, map[ID]bool{}
	for _, p := range at.byWorker { // indexPresence only adds to maps, so the order does not matter
		at.indexPresence(p)
	}
	at.reusable = map[ID]*build.Reusable{}
	for id, r := range at.invited { // storeInvitation only adds to maps, so the order does not matter
		at.storeInvitation(id, r)
	}
}
