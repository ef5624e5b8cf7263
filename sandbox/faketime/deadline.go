package faketime

import (
	"encoding/binary"
	"time"

	"golang.org/x/sys/unix"
)

// The filter stops a thread that wants to wait until a time of day, before the kernel sees
// the call. The tracer then writes the translated time below the thread's stack and makes
// the call read it from there. When the call ends, the tracer restores the thread's own
// argument, because a call must not change that register. The time is not translated in
// place, because other threads may use it, too.

// belowStack is the distance below the stack pointer at which a translated deadline is written. The first 128 bytes
// stay untouched, because amd64 lets leaf functions use them.
const belowStack = 128 + 16

// savedArgument is the original deadline argument of a thread that is in a waiting system call, and the register that contained
// it.
type savedArgument struct {
	register int
	own      uint64
}

// translateDeadline converts the deadline of a stopped thread's system call from the simulated clock to the machine's clock.
// t.registers must contain the thread's registers. It returns false if it changed nothing.
func (t *Tree) translateDeadline(pid int) bool {
	r := &t.registers
	var argument int
	switch r.word(wideCall) {
	case unix.SYS_FUTEX: // word, operation, value, time
		argument = 3
	case unix.SYS_CLOCK_NANOSLEEP: // clock, flags, time
		argument = 2
	default:
		return false
	}
	var b [16]byte
	own := r.word(wideArgument[argument])
	if n, errno := t.reach.memoryOf(pid).read(own, b[:]); errno != 0 || n != len(b) {
		return false
	}
	le := binary.LittleEndian
	seconds, nanos := t.face.now()
	real := time.Now()
	moment, ok := inMachineTime([2]int64{int64(le.Uint64(b[:])), int64(le.Uint64(b[8:]))}, [2]int64{seconds, nanos}, [2]int64{real.Unix(), int64(real.Nanosecond())})
	if !ok {
		return false
	}
	le.PutUint64(b[:], uint64(moment[0]))
	le.PutUint64(b[8:], uint64(moment[1]))
	stack, _ := r.stack()
	below := (stack - belowStack) &^ 15
	if t.reach.memoryOf(pid).write(below, b[:]) != 0 {
		return false
	}
	r.setWord(wideArgument[argument], below)
	if r.set(pid) != 0 {
		return false
	}
	t.waits[pid] = savedArgument{wideArgument[argument], own}
	return true
}

// restoreArgument undoes translateDeadline at the end of the system call. t.registers must contain the thread's registers.
func (t *Tree) restoreArgument(pid int, kept savedArgument) {
	delete(t.waits, pid)
	t.registers.setWord(kept.register, kept.own)
	_ = t.registers.set(pid) // fails with ESRCH if the thread was killed
}

func (r *registers) word(i int) uint64       { return binary.LittleEndian.Uint64(r.bytes[8*i:]) }
func (r *registers) setWord(i int, v uint64) { binary.LittleEndian.PutUint64(r.bytes[8*i:], v) }

// stack returns the stack pointer and the size of a word.
func (r *registers) stack() (pointer, wordBytes uint64) {
	if r.wide() {
		return r.word(wideStack), 8
	}
	return uint64(binary.LittleEndian.Uint32(r.bytes[4*narrowStack:])), 4
}
