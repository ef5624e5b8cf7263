package faketime

// abi lists the numbers of the system calls with which programs of one architecture read the clock. A call that the
// architecture lacks has the number 0, which is not a clock call on any architecture.
type abi struct {
	arch uint32 // as in linux/audit.h
	// wide is true if registers and times have 64 bits, and false if they have 32.
	wide bool
	// These are the numbers of the system calls that return the time.
	clockGettime, clockGettime64, gettimeofday, time uint32
	// These are the numbers of the system calls that wait until a deadline. They are set only if the tracer translates
	// their deadlines.
	futex, clockNanosleep uint32
	// These are the numbers of the system calls that return a file's timestamps. They are all 0 if the tracer does not
	// translate these timestamps.
	stat, fstat, lstat, newfstatat, statx uint32
}

// answerKindOf returns the format in which the system call with this number returns the time.
func (a *abi) answerKindOf(call uint32) answerKind {
	switch call {
	case 0:
		return answerNothing
	case a.clockGettime:
		if a.wide {
			return answerTimespec64
		}
		return answerTimespec32
	case a.clockGettime64:
		return answerTimespec64
	case a.gettimeofday:
		if a.wide {
			return answerTimeval64
		}
		return answerTimeval32
	case a.time:
		if a.wide {
			return answerTime64
		}
		return answerTime32
	}
	return answerNothing
}

// abiOf returns the abi of an architecture, or nil if it is unknown.
func abiOf(arch uint32) *abi {
	for i := range abis {
		if abis[i].arch == arch {
			return &abis[i]
		}
	}
	return nil
}
