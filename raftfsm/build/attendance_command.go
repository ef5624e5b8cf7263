package build

import "gavel/raftfsm/wire"

// The commands of RuleAttendance.
const (
	TypeReusable Type = 85 // signed, admin: an invitation admits many workers, or none any more
	TypeArrive   Type = 86 // signed, worker: a process has started
	TypeLeave    Type = 87 // signed, worker: a process ends
	TypeRollCall Type = 88 // signed, coordinator: workers without a connection must answer
	TypeManage   Type = 89 // signed, admin: drains or removes a worker
)

// MaxAtOnce bounds the workers of a reusable invitation. They are members of one operator.
const MaxAtOnce = maxMembers

// Reusable lets an invitation admit any number of workers until it expires.
type Reusable struct {
	Invitation JoinInvitation
	// AtOnce bounds its workers that are not gone. 0 revokes the invitation, also one that is good once.
	AtOnce       uint32
	WaitMillis   int64 // how long a build waits for its workers to come
	ForgetMillis int64 // after how long the record of a gone worker expires
	Payee        ID    // gets a worker's own credits when its record expires; with zero the worker's account keeps them
}

// Code is the canonical encoding.
func (m *Reusable) Code(c *wire.Coder) {
	m.Invitation.Code(c)
	c.U32(&m.AtOnce)
	c.I64(&m.WaitMillis)
	c.I64(&m.ForgetMillis)
	c.Bytes32(&m.Payee)
}

// Arrive names the process that works with the sender's key from now on.
type Arrive struct{ Process [16]byte }

// Code is the canonical encoding.
func (m *Arrive) Code(c *wire.Coder) { c.Bytes16(&m.Process) }

// LeaveStep is how far a process is with its end. Numbers are append-only.
type LeaveStep uint8

// The steps.
const (
	LeaveDraining  LeaveStep = 1 // it takes no new work, and ends what it has
	LeaveGoodbye   LeaveStep = 2 // it does nothing any more
	LeaveDisplaced LeaveStep = 3 // it ends because another process has arrived with its key
)

// Leave says that a process ends.
type Leave struct {
	Process [16]byte
	Step    LeaveStep
}

// Code is the canonical encoding.
func (m *Leave) Code(c *wire.Coder) {
	c.Bytes16(&m.Process)
	c.U8((*uint8)(&m.Step))
}

// MaxCalled keeps a RollCall within MaxPayloadBytes.
const MaxCalled = 1024

// RollCall asks workers for any command. Those that send none in time are gone. So no coordinator can
// keep a worker from work by its own word.
type RollCall struct {
	Workers []ID
	// Closed says that the workers themselves have ended their connections, so they need no time to notice it.
	Closed bool
}

// Code is the canonical encoding.
func (m *RollCall) Code(c *wire.Coder) {
	wire.List(c, &m.Workers, MaxCalled, (*wire.Coder).Bytes32)
	c.Bool(&m.Closed)
}

// ManageAct is what the admin does to a worker. Numbers are append-only.
type ManageAct uint8

// The acts.
const (
	ManageDrain   ManageAct = 1
	ManageUndrain ManageAct = 2
	ManageRemove  ManageAct = 3
)

// Manage is the admin's act on a worker.
type Manage struct {
	Worker ID
	Act    ManageAct
}

// Code is the canonical encoding.
func (m *Manage) Code(c *wire.Coder) {
	c.Bytes32(&m.Worker)
	c.U8((*uint8)(&m.Act))
}
