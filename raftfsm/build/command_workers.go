package build

import (
	"encoding/binary"
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Register registers a worker. It opens the worker's account if there is none.
type Register struct {
	Key       []byte
	Name      string
	Pool      string
	Operator  string
	Machine   string
	Class     string
	Platforms []string // sorted
	MinFee    escrow.Credits
	Slots     uint32         // builds it runs at once, 1 to 1024
	Stake     escrow.Credits // moved from its available balance
	Sandbox   Sandbox        // only under RuleOneProfile
	// Rate is the worker's price for a core-second, or 0. A worker states it only if a spot pool pays validators less, because
	// the rate gives its sealed bids away. It needs a Sandbox, and is allowed only under RuleSpotRate.
	Rate escrow.Credits

	beforeProfiles bool // decode as older rules do, which refuse a Sandbox
	beforeSizes    bool // likewise for Room.CPUMillis
	beforeRates    bool // likewise for Rate
}

// DecodeRegister decodes a worker's registration in the format of the given rules.
func DecodeRegister(raw []byte, r Rules) (*Register, error) {
	m := &Register{beforeProfiles: !r.Has(RuleOneProfile), beforeSizes: !r.Has(RuleMachineSizes), beforeRates: !r.Has(RuleSpotRate)}
	return m, wire.Decode(raw, m)
}

// Code encodes or decodes the value in its canonical form.
func (m *Register) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.String(&m.Name, MaxNameBytes)
	c.String(&m.Pool, MaxNameBytes)
	c.String(&m.Operator, MaxNameBytes)
	c.String(&m.Machine, MaxNameBytes)
	c.String(&m.Class, MaxClassBytes)
	c.Strings(&m.Platforms, MaxPlatforms, MaxPlatformBytes)
	c.I64((*int64)(&m.MinFee))
	c.U32(&m.Slots)
	c.I64((*int64)(&m.Stake))
	if !m.beforeProfiles && c.More(len(m.Sandbox.Profiles) > 0) {
		m.Sandbox.code(c, !m.beforeSizes)
		m.codeRate(c)
	}
}

func (m *Register) codeRate(c *wire.Coder) {
	if m.beforeRates || !c.More(m.Rate != 0) {
		return
	}
	m.Rate.Code(c)
	if c.Err() == nil && m.Rate <= 0 {
		c.Refuse("a worker's rate must be above 0, or be omitted")
	}
}

// Update is the command that changes a worker's platforms, minimum fee and draining state. It also marks an absent
// worker as present again.
type Update struct {
	Platforms []string
	MinFee    escrow.Credits
	Draining  bool
}

// Code encodes or decodes the value in its canonical form.
func (m *Update) Code(c *wire.Coder) {
	c.Strings(&m.Platforms, MaxPlatforms, MaxPlatformBytes)
	c.I64((*int64)(&m.MinFee))
	c.Bool(&m.Draining)
}

// Limit is the command that sets the largest stake that a worker puts at risk for one build. 0 means no limit.
type Limit struct{ Most escrow.Credits }

// Code encodes or decodes the value in its canonical form.
func (m *Limit) Code(c *wire.Coder) { c.I64((*int64)(&m.Most)) }

// RestingLimit is the Limit of a worker that rests. No build with a price needs so little stake, so the worker gets
// none. The rules treat it like any other limit. Unlike a drain, it cannot be confused with the owner's own choice.
const RestingLimit escrow.Credits = 1

// Stake moves credits from available to stake. A negative amount moves them back after the unbonding time. Under
// RuleUnstakeTakenBack a positive amount first takes back the account's pending withdrawals, newest first.
type Stake struct{ Amount escrow.Credits }

// Code encodes or decodes the value in its canonical form.
func (m *Stake) Code(c *wire.Coder) { c.I64((*int64)(&m.Amount)) }

// Host identifies the running kernel of a worker's machine, so all workers on one machine have the same Host, whatever
// their names. The worker reports the value itself, and 0 means that it has reported none. No draw or verdict depends
// on it.
type Host uint64

// HostOf derives a host from the kernel's boot id: the first 8 bytes of H("host" ‖ cluster ‖ boot id).
// Two farms cannot tell from it that they share a machine.
func HostOf(cluster ID, bootID string) Host {
	sum := wire.NewHasher("host").Fixed(cluster).Text(bootID).Sum()
	return Host(binary.BigEndian.Uint64(sum[:]))
}

// String returns 16 hex digits, or "" if the worker has reported no host.
func (h Host) String() string {
	if h == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(h))
}

// Code encodes or decodes the value in its canonical form.
func (h *Host) Code(c *wire.Coder) { c.U64((*uint64)(h)) }

// NameHost is the payload of TypeHost, in which a worker reports its host and its memory.
type NameHost struct {
	Host Host
	// MemoryBytes is the total memory available to the worker's builds, or 0 if the worker does not know it. Only the
	// admin's tools read it.
	MemoryBytes uint64
}

// Code encodes or decodes the value in its canonical form.
func (m *NameHost) Code(c *wire.Coder) { m.Host.Code(c); c.U64(&m.MemoryBytes) }

// These are the commands that RuleAttendance adds.
const (
	TypeReusable Type = 85 // signed, admin: an invitation admits many workers, or none any more
	TypeArrive   Type = 86 // signed, worker: a process has started
	TypeLeave    Type = 87 // signed, worker: a process ends
	TypeRollCall Type = 88 // signed, coordinator: workers without a connection must answer
	TypeManage   Type = 89 // signed, admin: drains or removes a worker
)

// MaxAtOnce is the maximum number of simultaneous workers under one reusable invitation. It equals the limit on an
// operator's members, because these workers all belong to one operator.
const MaxAtOnce = maxMembers

// SingleUse is the value of Reusable.AtOnce that only records an invitation for one machine, so that the admin can list
// it. It needs RuleInvitationsListed.
const SingleUse = 1<<32 - 1

// Reusable is the admin's command that lets an invitation admit any number of workers until it expires.
type Reusable struct {
	Invitation JoinInvitation
	// AtOnce is the maximum number of the invitation's workers that may be present at the same time. 0 revokes the
	// invitation, even a single-use one. SingleUse records the invitation, and does not make it reusable.
	AtOnce       uint32
	WaitMillis   int64 // how long a build waits for its workers to come
	ForgetMillis int64 // after how long the record of a gone worker expires
	Payee        ID    // gets a worker's own credits when its record expires; with zero the worker's account keeps them
}

// Code encodes or decodes the value in its canonical form.
func (m *Reusable) Code(c *wire.Coder) {
	m.Invitation.Code(c)
	c.U32(&m.AtOnce)
	c.I64(&m.WaitMillis)
	c.I64(&m.ForgetMillis)
	c.Bytes32(&m.Payee)
}

// Arrive is the command with which a worker announces a new process. From then on, only that process works with the
// worker's key.
type Arrive struct{ Process [16]byte }

// Code encodes or decodes the value in its canonical form.
func (m *Arrive) Code(c *wire.Coder) { c.Bytes16(&m.Process) }

// LeaveStep is a stage in the shutdown of a worker's process. Numbers are append-only.
type LeaveStep uint8

// These are the stages in the shutdown of a worker's process.
const (
	LeaveDraining  LeaveStep = 1 // it takes no new work, and ends what it has
	LeaveGoodbye   LeaveStep = 2 // it does nothing any more
	LeaveDisplaced LeaveStep = 3 // it ends because another process has arrived with its key
)

// Leave is the command with which a worker's process reports a stage of its shutdown.
type Leave struct {
	Process [16]byte
	Step    LeaveStep
}

// Code encodes or decodes the value in its canonical form.
func (m *Leave) Code(c *wire.Coder) {
	c.Bytes16(&m.Process)
	c.U8((*uint8)(&m.Step))
}

// MaxCalled is the maximum number of workers in one RollCall. It keeps the command within MaxPayloadBytes.
const MaxCalled = 1024

// RollCall is a coordinator's command that asks workers to prove that they are alive by sending any command. Workers
// that send none in time are marked gone. So a coordinator cannot exclude a worker from work just by claiming that it
// is gone.
type RollCall struct {
	Workers []ID
	// Closed is true if the workers closed their connections themselves. They then get less time to answer, because they
	// need none to notice the lost connection.
	Closed bool
}

// Code encodes or decodes the value in its canonical form.
func (m *RollCall) Code(c *wire.Coder) {
	wire.List(c, &m.Workers, MaxCalled, (*wire.Coder).Bytes32)
	c.Bool(&m.Closed)
}

// ManageAct is an operation that the admin performs on a worker: drain, undrain or remove. Numbers are append-only.
type ManageAct uint8

// These are the operations that the admin can perform on a worker.
const (
	ManageDrain   ManageAct = 1
	ManageUndrain ManageAct = 2
	ManageRemove  ManageAct = 3
)

// Manage is the admin's command that drains, undrains or removes a worker.
type Manage struct {
	Worker ID
	Act    ManageAct
}

// Code encodes or decodes the value in its canonical form.
func (m *Manage) Code(c *wire.Coder) {
	c.Bytes32(&m.Worker)
	c.U8((*uint8)(&m.Act))
}
