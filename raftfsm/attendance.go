package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// closedAnswerMillis is how long a worker that has ended its connection may take to answer a roll call.
	closedAnswerMillis = 1000
	// startMillis is how long a worker of a reusable invitation may take from joining to registering.
	startMillis = 60_000
)

// attendance knows which workers are there, under build.RuleAttendance. A worker that is not there is Draining to
// all other rules, and never Absent by its own choice: draws skip the absent, so that would let it steer them.
type attendance struct {
	*basis
	participants *participants
	keyrings     *keyrings

	byWorker map[ID]*Presence
	reusable map[ID]*build.Reusable // by invitation

	// Derived from the above; rebuilt at restore.
	due  map[ID]int64 // Presence.Due, unless 0
	away map[ID]bool  // workers that are leaving or gone

	went bool // a worker has gone in this entry
}

// Presence says whether a worker is there, and why it takes no work.
type Presence struct {
	Worker     ID
	Invitation ID // the reusable one that it came by, or zero
	// ForgetMillis and Payee are that invitation's. They outlast it.
	ForgetMillis int64
	Payee        ID

	Process        [16]byte // that has arrived last
	Starts         uint64   // how many processes have arrived
	TwinWallMillis int64    // when a process last reported that another one has its key

	Drains  bool // by its own TypeUpdate
	Held    bool // the admin has drained it
	Leaving bool // its process drains, or has said goodbye
	Gone    bool // it has said goodbye, or has not answered a roll call
	Goodbye bool
	Expired bool  // it has lost its name and its place; the record stays while builds involve it
	Since   int64 // farm time at which it went
	// Due is the farm time of the next step, or 0: it is gone, its record expires, or its record is closed.
	Due int64
}

// Code is the canonical encoding.
func (p *Presence) Code(c *wire.Coder) {
	for _, v := range []*ID{&p.Worker, &p.Invitation, &p.Payee} {
		c.Bytes32(v)
	}
	c.Bytes16(&p.Process)
	c.U64(&p.Starts)
	for _, v := range []*int64{&p.ForgetMillis, &p.TwinWallMillis, &p.Since, &p.Due} {
		c.I64(v)
	}
	for _, v := range []*bool{&p.Drains, &p.Held, &p.Leaving, &p.Gone, &p.Goodbye, &p.Expired} {
		c.Bool(v)
	}
}

// Called says that the worker must send a command, or will be gone.
func (p *Presence) Called() bool { return p.Due > 0 && !p.Gone && !p.Expired }

// Presence returns a worker's presence.
func (s *State) Presence(worker ID) Presence { return s.attendance.of(worker) }

// of returns a worker's record, or the one that it would begin with.
func (at *attendance) of(worker ID) Presence {
	if p := at.byWorker[worker]; p != nil {
		return *p
	}
	w := at.participants.peek(worker)
	return Presence{Worker: worker, Drains: w != nil && w.Draining}
}

func (at *attendance) gone(worker ID) bool { return at.away[worker] && at.byWorker[worker].Gone }

// left says that a worker is gone, or that its record has expired.
func (at *attendance) left(worker ID) bool { p := at.of(worker); return p.Gone || p.Expired }

// change changes a worker's record, and makes the worker Draining if anything keeps it from work. A leased worker
// owes its holder the whole period, so it gets work, and its fines, also if it leaves.
func (at *attendance) change(worker ID, do func(p *Presence)) {
	p := at.of(worker)
	do(&p)
	at.byWorker[worker] = &p
	at.indexPresence(&p)
	if w := at.participants.peek(worker); w != nil {
		w.Draining = p.Drains || p.Held || p.Expired || at.away[worker] && w.LeasedTo == ID{}
		at.touch(kindWorker, worker)
	}
}

// drainUnleased makes those workers Draining that are away, and whose lease has ended in this entry.
func (at *attendance) drainUnleased() {
	for k := range at.touched { // each is judged alone
		if k.kind != kindWorker || !at.away[k.id] {
			continue
		}
		if w := at.participants.peek(k.id); w != nil && w.LeasedTo == (ID{}) {
			w.Draining = true
		}
	}
}

func (at *attendance) indexPresence(p *Presence) {
	if delete(at.due, p.Worker); p.Due > 0 {
		at.due[p.Worker] = p.Due
	}
	if delete(at.away, p.Worker); p.Leaving || p.Gone {
		at.away[p.Worker] = true
	}
	at.touch(kindPresence, p.Worker)
}

// offered notes whether a worker itself wants no work.
func (at *attendance) offered(worker ID, drains bool) {
	if at.byWorker[worker] != nil {
		at.change(worker, func(p *Presence) { p.Drains = drains })
	}
}

// mayReturn refuses a gone worker whose place another one has taken.
func (at *attendance) mayReturn(worker ID) build.Outcome {
	if p := at.of(worker); p.Gone && !p.Expired && !at.participants.suspended(worker) {
		return at.roomUnder(p.Invitation)
	}
	return build.Outcome{}
}

// heard ends a roll call or an absence, because the worker has sent a command. Only a registration ends a goodbye.
func (at *attendance) heard(worker ID, registered bool) {
	p := at.byWorker[worker]
	if p == nil || p.Expired || !registered && (p.Goodbye || !p.Gone && !p.Called()) || at.mayReturn(worker).Code != build.Done {
		return
	}
	at.change(worker, func(p *Presence) {
		p.Gone, p.Goodbye, p.Since, p.Due, p.Leaving = false, false, 0, 0, p.Leaving && !registered
	})
}

// arrive notes a worker's new process. An earlier one that still runs learns from this that it must end.
func (at *attendance) arrive(worker ID, m *build.Arrive) build.Outcome {
	if at.of(worker).Process != m.Process {
		at.change(worker, func(p *Presence) { p.Process, p.Starts = m.Process, p.Starts+1 })
		at.heard(worker, true)
	}
	return build.Outcome{Subject: worker}
}

// leave notes a step of a process's end. It returns whether the worker has begun to drain.
func (at *attendance) leave(worker ID, m *build.Leave) (drains bool, out build.Outcome) {
	switch p := at.of(worker); {
	case m.Step < build.LeaveDraining || m.Step > build.LeaveDisplaced:
		return false, build.Refuse(build.CodeMalformed, "unknown step %d of leaving", m.Step)
	case m.Step == build.LeaveDisplaced:
		at.change(worker, func(p *Presence) { p.TwinWallMillis = at.wall })
	case m.Process != p.Process:
		return false, build.Refuse(build.CodeStale, "another process works with this key now")
	case m.Step == build.LeaveDraining:
		at.change(worker, func(p *Presence) { p.Leaving = true })
		drains = !p.Leaving
	default:
		at.change(worker, func(p *Presence) { p.Leaving, p.Goodbye = true, true })
		at.depart(worker)
	}
	return drains, build.Outcome{Subject: worker}
}

// call begins a roll call of workers that are not gone.
func (at *attendance) call(m *build.RollCall) build.Outcome {
	within := at.genesis.Params.LeaseMillis
	if m.Closed {
		within = min(within, closedAnswerMillis)
	}
	for _, id := range m.Workers {
		if p := at.of(id); at.participants.peek(id) != nil && !p.Gone && !p.Expired && (p.Due == 0 || at.now+within < p.Due) {
			at.change(id, func(p *Presence) { p.Due = at.now + within })
		}
	}
	return build.Outcome{}
}

// depart makes a worker gone. If it came by a reusable invitation, its record begins to expire.
func (at *attendance) depart(worker ID) {
	at.went = true
	at.change(worker, func(p *Presence) {
		if p.Gone || p.Expired {
			p.Gone = true
			return
		}
		if p.Gone, p.Since, p.Due = true, at.now, 0; p.ForgetMillis > 0 {
			p.Due = at.now + p.ForgetMillis
		}
	})
}

// takeWent says whether a worker has gone since the last call, and whether any is away.
func (at *attendance) takeWent() (went, anyAway bool) {
	went, at.went = at.went, false
	return went, len(at.away) > 0
}

// overdue lists the workers whose next step is due, sorted.
func (at *attendance) overdue() []ID {
	due := map[ID]bool{}
	for id, t := range at.due { // a set has no order
		if t <= at.now {
			due[id] = true
		}
	}
	return wire.SortedKeys(due, wire.Compare32)
}

func (at *attendance) nextDeadline() (next int64, ok bool) {
	for _, t := range at.due { // a minimum has no order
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
		return recordIn(at.reusable, k.id)
	}
	return recordIn(at.byWorker, k.id)
}

func (at *attendance) codeAll(c *wire.Coder) {
	codeByID(c, &at.byWorker, MaxAccounts, func(p *Presence) ID { return p.Worker })
	codeByID(c, &at.reusable, maxReusable, func(r *build.Reusable) ID { return r.Invitation.ID() })
}

func (at *attendance) rebuild() {
	at.due, at.away = map[ID]int64{}, map[ID]bool{}
	for _, p := range at.byWorker { // the targets are sets
		at.indexPresence(p)
	}
	for id := range at.reusable {
		at.touch(kindReusable, id)
	}
}
