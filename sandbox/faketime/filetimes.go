package faketime

import (
	"encoding/binary"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The filter stops a call for a file's times before the kernel sees it, and the tracer
// stops it again at its end, when the kernel has filled the caller's buffer. The tracer
// then replaces the times that the kernel gave while the clock ran by what the clock
// showed. Nothing is kept between the two stops: at the end, the registers still say which
// call it was and where its buffer lies, and the result is 0 only if the buffer is filled.
// If a signal interrupts the call before its end, the result is not 0, and the call stops
// anew when it is restarted.

// Positions of the times in struct stat, which are the same on amd64 and arm64, and in
// struct statx. Each time takes 16 bytes, with the seconds first.
const (
	statTimes  = unsafe.Offsetof(unix.Stat_t{}.Atim)
	statxTimes = unsafe.Offsetof(unix.Statx_t{}.Atime)

	timeBytes    = 16
	maxFileTimes = 4 // access, birth, change and modification
)

// fileTimesAddress returns where the stat-like system call in the registers writes a file's timestamps. It also returns their
// number, and whether their nanoseconds have 64 bits instead of 32. ok is false for other system calls.
func (r *registers) fileTimesAddress() (at uint64, times int, wideNanos, ok bool) {
	a := &abis[0]                                   // the filter picks no such calls of other architectures
	argument := 1                                   // stat, fstat and lstat have a name or descriptor, and then the buffer
	switch call := uint32(r.word(wideCall)); call { // the kernel takes only the lower half
	case 0: // stands for each call that this architecture does not have
		return 0, 0, false, false
	case a.statx: // directory, name, flags, mask, buffer
		return r.word(wideArgument[4]) + uint64(statxTimes), 4, false, true
	case a.newfstatat: // directory, name, buffer
		argument = 2
	case a.stat, a.fstat, a.lstat:
	default:
		return 0, 0, false, false
	}
	return r.word(wideArgument[argument]) + uint64(statTimes), 3, true, true
}

// translateFileTimes converts the timestamps that a stat-like system call has just returned to the simulated clock.
func (t *Tree) translateFileTimes(pid int) {
	at, times, wideNanos, ok := t.registers.fileTimesAddress()
	if !ok || t.registers.word(wideResult) != 0 {
		return
	}
	b := t.times[:times*timeBytes]
	there := t.reach.memoryOf(pid)
	if n, errno := there.read(at, b); errno != 0 || n != len(b) {
		return
	}
	if t.face.translateTimes(b, wideNanos, time.Now()) {
		// This fails if nobody may write to the process, or if its memory is gone. The
		// caller then sees the machine's times.
		_ = there.write(at, b)
	}
}

// translateTimes converts the file timestamps in b to the simulated clock, and reports whether it changed any.
func (f *simulatedClock) translateTimes(b []byte, wideNanos bool, now time.Time) (changed bool) {
	le := binary.LittleEndian
	for ; len(b) >= timeBytes; b = b[timeBytes:] {
		moment := [2]int64{int64(le.Uint64(b)), int64(le.Uint32(b[8:]))}
		if wideNanos {
			moment[1] = int64(le.Uint64(b[8:]))
		}
		shown, ok := f.ofFile(moment, now)
		if !ok {
			continue
		}
		changed = true
		le.PutUint64(b, uint64(shown[0]))
		le.PutUint32(b[8:], uint32(shown[1]))
		if wideNanos {
			le.PutUint64(b[8:], uint64(shown[1]))
		}
	}
	return changed
}
