package box

import (
	"encoding/binary"
	"errors"
	"math"

	"gavel/sandbox/faketime"
)

// Op is the kind of a Step.
type Op uint8

// The kinds of steps. All paths but those of the machine are relative to the new root.
const (
	Directory Op = iota + 1 // make Target and its parents with mode Flags
	File                    // make an empty file Target
	Content                 // make a file Target with the content Options
	Symlink                 // make Target a link to Source
	Tmpfs                   // mount a tmpfs on Target with Options
	Bind                    // show Source, of the machine or the new root, at Target with mount attributes Flags, recursively
	Tree                    // like Bind, from the tree with index FD, or opened from Source if FD is -1
	Overlay                 // show Source, writable, at Target, which is the tmpfs at Options or below it
	Copy                    // like Overlay, but as a copy that the runner fills; with Flags Reversed in the reverse order
	Proc                    // mount a process file system on Target
	Mask                    // hide Target, if it exists
	Protect                 // make Target read-only, if it exists
	Terminals               // mount a new file system of terminals on Target with Options, if the kernel has such
	Queues                  // mount the message queues on Target, if the kernel has them
	Alike                   // give the directory Target the mode, time and owner of Source
	Layers                  // show the directory Options, in front, and the directory Source as one at Target, read-only
	Still                   // have the file Target say for ever what it says now, if it exists, by a copy in the directory Options
	Home                    // make Target and its parents as the command's user
)

// Reversed is the flag of a Copy whose directories list their entries in the reverse order
// of the source's.
const Reversed = 1

// Step is one step of building the file system. Target has no leading slash.
type Step struct {
	Op                      Op
	FD                      int32
	Flags                   uint64
	Source, Target, Options string
}

// Limit is a resource limit. Hard is lowered to the worker's own limit if that is lower,
// and Soft to Hard.
type Limit struct {
	Resource   int
	Soft, Hard uint64
}

// Plan describes everything that a box does for one command. The first fields describe the room, which is the part of
// the sandbox that all commands in the box share. A box builds its room once, and ignores these fields in later plans.
type Plan struct {
	Steps    []Step
	Hostname string
	Loopback bool // bring up lo; false with the machine's network
	// Epoch is the modification time of the files that the box creates, in seconds since 1970.
	Epoch int64
	// Rooted says that the sandbox has a root user, who owns all files that the box creates, except the inputs.
	Rooted bool
	Limits []Limit

	// Own lists the steps for this command alone. They are applied on top of Steps, and undone after the command.
	Own      []Step
	WorkRoot string   // absolute path; the box sends its directory to the runner
	Dir      string   // absolute path where the command starts
	Argv     []string // if empty, build everything and run nothing
	Env      []string
	Umask    uint32
	// User is the command's UID and GID, or -1 if the command runs as the same user as the box.
	User int
	// CPUs are the numbers of the CPUs that the command may use. None means all.
	CPUs []int
	// FixedAddresses turns address space randomisation off.
	FixedAddresses bool
	// NoGroups hides the supplementary groups from the command, because a worker without root cannot drop them. Such a
	// sandbox cannot be reused, so Plan.Kept must be false.
	NoGroups bool
	// Idle runs the command at the lowest priority, under the scheduling policy SCHED_IDLE. The sandbox cannot be reused
	// afterwards, so Plan.Kept must be false.
	Idle bool
	// Clock gives the command a simulated time of day, which Time configures.
	Clock bool
	Time  faketime.Setting
	// Standing lists the declared outputs below WorkRoot that already exist among the inputs. An Overlay step copies them
	// to its writable layer. A Copy step copies their content at once.
	Standing []string
	// Waits means that the box waits for GoMessage before it starts the command.
	Waits bool
	// Apart says that the command has separate pipes for stdout and stderr.
	Apart bool
	// PollBytes is the memory limit of all processes together. If they exceed it, the box
	// ends itself. 0 means no limit.
	PollBytes uint64
	// Kept says that the sandbox is reused: after the command, its first process waits for another Plan. It still ends if
	// the command left state that cannot be cleared. Kept requires that Plan.User is set.
	Kept bool

	size    int    // of its encoding
	program string // what find found
	missing error  // why it found none
	filled  uint64 // how many bytes the runner has written to a Copy; 0 without PollBytes
	warm    uint64 // how many bytes the runner has written to /tmp; 0 without PollBytes

	logs  []int // descriptors of the command's output: one, or two if Apart
	trees []int // descriptors for Tree steps, by their FD
}

// ErrEncoding is wrapped by errors about malformed messages.
var ErrEncoding = errors.New("malformed message between the worker and its sandbox process")

// These values say what the sandbox process does after its command, and encode Plan.Kept and Plan.Idle in one number.
// Kept means that the process waits for another command. Idle means that the command runs under SCHED_IDLE, which rules
// out reuse. So a Plan never sets both.
const (
	endsKept = 1
	endsIdle = 2
)

func (p *Plan) afterwards() uint64 {
	switch {
	case p.Idle:
		return endsIdle
	case p.Kept:
		return endsKept
	}
	return 0
}

// Room returns the encoding of the plan's room, which is the part of the sandbox that commands share. Plans with equal
// encodings can run in the same box. Integers take 8 bytes, little-endian. Lists and strings are preceded by their
// length.
func (p *Plan) Room() []byte {
	e := encoder{}
	e.room(p)
	return e.b
}

// InRoom returns the plan without its room fields, for a box that has already built the shared part of the sandbox.
func (p Plan) InRoom() Plan {
	p.Steps, p.Hostname, p.Loopback, p.Epoch, p.Rooted, p.Limits = nil, "", false, 0, false, nil
	return p
}

// inheritRoom copies the fields Epoch and Rooted from `room`, the first Plan that this sandbox received. That Plan
// built the part of the sandbox that all commands share. Later Plans omit both fields.
func (p *Plan) inheritRoom(room *Plan) { p.Epoch, p.Rooted = room.Epoch, room.Rooted }

func (e *encoder) room(p *Plan) {
	e.steps(p.Steps)
	e.str(p.Hostname)
	e.bool(p.Loopback)
	e.u64(uint64(p.Epoch))
	e.bool(p.Rooted)
	e.u64(uint64(len(p.Limits)))
	for _, l := range p.Limits {
		e.u64(uint64(l.Resource))
		e.u64(l.Soft)
		e.u64(l.Hard)
	}
}

func (d *decoder) room(p *Plan) {
	p.Steps, p.Hostname, p.Loopback, p.Epoch, p.Rooted = d.steps(), d.str(), d.bool(), int64(d.u64()), d.bool()
	for n := d.count(); n > 0 && !d.bad; n-- {
		p.Limits = append(p.Limits, Limit{Resource: int(d.max(math.MaxInt32)), Soft: d.u64(), Hard: d.u64()})
	}
}

func (e *encoder) steps(steps []Step) {
	e.u64(uint64(len(steps)))
	for _, s := range steps {
		e.u64(uint64(s.Op))
		e.u64(uint64(int64(s.FD)))
		e.u64(s.Flags)
		e.str(s.Source)
		e.str(s.Target)
		e.str(s.Options)
	}
}

func (d *decoder) steps() []Step {
	var steps []Step
	for n := d.count(); n > 0 && !d.bad; n-- {
		steps = append(steps, Step{Op: Op(d.max(uint64(Home))), FD: d.i32(), Flags: d.u64(), Source: d.str(), Target: d.str(), Options: d.str()})
	}
	return steps
}

// Encode returns the whole plan as bytes. Integers take 8 bytes, little-endian. Lists and strings are preceded by their
// length.
func (p *Plan) Encode() []byte {
	e := encoder{}
	e.room(p)
	e.steps(p.Own)
	e.str(p.WorkRoot)
	e.str(p.Dir)
	e.strs(p.Argv)
	e.strs(p.Env)
	e.u64(uint64(p.Umask))
	e.u64(uint64(int64(p.User)))
	e.u64(uint64(len(p.CPUs)))
	for _, n := range p.CPUs {
		e.u64(uint64(n))
	}
	e.bool(p.FixedAddresses)
	e.bool(p.NoGroups)
	e.bool(p.Clock)
	e.u64(uint64(p.Time.StartSeconds))
	e.u64(uint64(p.Time.StepSeconds))
	e.strs(p.Standing)
	e.bool(p.Waits)
	e.bool(p.Apart)
	e.u64(p.PollBytes)
	e.u64(p.afterwards())
	return e.b
}

// DecodePlan decodes what Encode returned.
func DecodePlan(b []byte) (*Plan, error) {
	d := decoder{b: b}
	p := &Plan{}
	d.room(p)
	p.Own, p.WorkRoot, p.Dir, p.Argv, p.Env = d.steps(), d.str(), d.str(), d.strs(), d.strs()
	p.Umask, p.User = uint32(d.max(0o777)), int(d.i32())
	for n := d.count(); n > 0 && !d.bad; n-- {
		p.CPUs = append(p.CPUs, int(d.max(math.MaxInt32)))
	}
	p.FixedAddresses, p.NoGroups = d.bool(), d.bool()
	p.Clock = d.bool()
	p.Time = faketime.Setting{StartSeconds: int64(d.u64()), StepSeconds: int64(d.u64())}
	p.Standing = d.strs()
	p.Waits, p.Apart = d.bool(), d.bool()
	p.PollBytes = d.u64()
	end := d.max(endsIdle)
	p.Kept, p.Idle = end == endsKept, end == endsIdle
	if d.bad || len(d.b) != 0 {
		return nil, ErrEncoding
	}
	return p, nil
}

type encoder struct{ b []byte }

func (e *encoder) u64(v uint64) { e.b = binary.LittleEndian.AppendUint64(e.b, v) }
func (e *encoder) str(s string) { e.u64(uint64(len(s))); e.b = append(e.b, s...) }
func (e *encoder) bool(v bool) {
	if v {
		e.u64(1)
	} else {
		e.u64(0)
	}
}
func (e *encoder) strs(l []string) {
	e.u64(uint64(len(l)))
	for _, s := range l {
		e.str(s)
	}
}

// decoder reads from the front of b. After the first malformed field, it returns only
// zeroes.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) u64() uint64 {
	if d.bad || len(d.b) < 8 {
		d.bad = true
		return 0
	}
	v := binary.LittleEndian.Uint64(d.b)
	d.b = d.b[8:]
	return v
}

// max reads a number, which must be at most m.
func (d *decoder) max(m uint64) uint64 {
	v := d.u64()
	if v > m {
		d.bad = true
		return 0
	}
	return v
}

func (d *decoder) i32() int32 {
	v := int64(d.u64())
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.bad = true
		return 0
	}
	return int32(v)
}

func (d *decoder) bool() bool { return d.max(1) == 1 }

// count reads the length of a list or string, each element of which takes at least one
// byte.
func (d *decoder) count() int { return int(d.max(uint64(len(d.b)))) }

func (d *decoder) str() string {
	n := d.count()
	if n > len(d.b) {
		d.bad = true
		return ""
	}
	s := string(d.b[:n])
	d.b = d.b[n:]
	return s
}

func (d *decoder) strs() []string {
	var l []string
	for n := d.count(); n > 0 && !d.bad; n-- {
		l = append(l, d.str())
	}
	return l
}
