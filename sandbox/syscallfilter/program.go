package syscallfilter

import "golang.org/x/sys/unix"

// Program returns the filter for commands.
func Program() []unix.SockFilter { return compile(forCommand) }

// SupervisorProgram returns the filter for a first process that gives its command another
// clock. The command must get the filter of Program before it starts.
func SupervisorProgram() []unix.SockFilter { return compile(forSupervisor) }

// WatchedProgram returns a filter that allows the same as Program and reports to its
// listener (seccomp_unotify(2)) each call that makes a System V object or a message queue,
// because these can outlive their process. The listener must let the calls continue.
func WatchedProgram() []unix.SockFilter { return compile(forWatched) }

// ProcessProgram returns the filter for a command without namespaces. It also denies the calls that would reach the
// machine's sockets and queues, and the limits of other processes.
func ProcessProgram() []unix.SockFilter { return compile(forProcess) }

// kind selects a variant of the seccomp filter.
type kind uint8

const (
	forCommand kind = iota
	forSupervisor
	forWatched
	forProcess
)

// lastingCalls make objects that outlive their process.
var lastingCalls = []uint32{unix.SYS_SHMGET, unix.SYS_SEMGET, unix.SYS_MSGGET, unix.SYS_MQ_OPEN}

// Offsets in struct seccomp_data on little-endian machines.
const (
	offsetCall = 0
	offsetArch = 4
	offsetArgs = 16 // 8 bytes each
)

// The results of the filter. The errno is in the low half.
const (
	answerAllow  = uint32(unix.SECCOMP_RET_ALLOW)
	answerKill   = uint32(unix.SECCOMP_RET_KILL_PROCESS)
	answerEPERM  = uint32(unix.SECCOMP_RET_ERRNO) | uint32(unix.EPERM)
	answerENOSYS = uint32(unix.SECCOMP_RET_ERRNO) | uint32(unix.ENOSYS)
	answerReport = uint32(unix.SECCOMP_RET_USER_NOTIF) // to the listener, which allows it
)

// callNumbers is higher than every number on the lists.
const callNumbers = 512

// step is a range of call numbers with the same decision. It ends where the next step
// begins.
type step struct {
	first     uint32
	decision  Decision
	judgement *Judgement // only if the decision is Judged
	reported  bool       // the listener learns of the calls that are allowed
	kill      bool       // the numbers belong to another architecture
}

// steps returns the decisions for all system call numbers, as sorted ranges. It allocates little memory, because it
// delays the start of every command.
func steps(k kind) []step {
	var decided [callNumbers]Decision // Absent, if no list has the number
	var reported [callNumbers]bool
	if k == forWatched {
		for _, n := range lastingCalls {
			reported[n] = true
		}
	}
	for _, l := range lists(k == forSupervisor) {
		for _, n := range l.calls {
			decided[n] = l.decision
		}
	}
	var judged [callNumbers]*Judgement
	judge := func(all []Judgement) {
		for i, j := range all {
			decided[j.Call], judged[j.Call] = Judged, &all[i]
		}
	}
	judge(judgements)
	if k == forProcess {
		judge(processJudgements)
		for _, n := range machineCalls {
			decided[n] = Denied
		}
	}
	found := make([]step, 0, callNumbers/2)
	for n, d := range decided {
		switch {
		case d == Judged:
			found = append(found, step{first: uint32(n), decision: d, judgement: judged[n]})
		case n == 0 || decided[n-1] != d || reported[n-1] != reported[n]:
			found = append(found, step{first: uint32(n), decision: d, reported: reported[n]})
		}
	}
	if foreignCalls > 0 {
		// The last number is -1, which is not a call in any architecture.
		found = append(found, step{first: foreignCalls, kill: true}, step{first: ^uint32(0)})
	}
	return found
}

// compile makes a program that finds the step by a binary search. If a decision depends
// only on the call's number, kernels since 5.11 cache it and do not run the program again.
func compile(k kind) []unix.SockFilter {
	p := make(program, 0, 2*callNumbers)
	p.load(offsetArch)
	p.jump(unix.BPF_JEQ, nativeArch, 1, 0)
	p.answer(answerKill)
	p.load(offsetCall)
	p.search(steps(k))
	return p
}

// nearSteps is how many ranges of system call numbers (steps) a conditional BPF jump can always skip. Such a jump skips
// at most 255 instructions, and the code for this many ranges is never longer.
const nearSteps = 8

// search appends a binary search that finds the step for the loaded system call number.
func (p *program) search(s []step) {
	if len(s) == 1 {
		p.decide(s[0])
		return
	}
	middle := len(s) / 2
	jump := len(*p)
	if middle <= nearSteps {
		p.jump(unix.BPF_JGE, s[middle].first, 0, 0)
		p.search(s[:middle])
		(*p)[jump].Jt = uint8(len(*p) - jump - 1)
	} else {
		p.jump(unix.BPF_JGE, s[middle].first, 0, 1)
		jump++
		*p = append(*p, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JA})
		p.search(s[:middle])
		(*p)[jump].K = uint32(len(*p) - jump - 1)
	}
	p.search(s[middle:])
}

func (p *program) decide(s step) {
	switch {
	case s.kill:
		p.answer(answerKill)
	case s.decision == Allowed && s.reported:
		p.answer(answerReport)
	case s.decision == Allowed:
		p.answer(answerAllow)
	case s.decision == Denied:
		p.answer(answerEPERM)
	case s.decision == Judged:
		p.judge(s.judgement)
	default:
		p.answer(answerENOSYS)
	}
}

// judge appends the instructions that check a Judgement's cases in order.
func (p *program) judge(j *Judgement) {
	matched, other := answerAllow, answerEPERM
	if j.Deny {
		matched, other = other, matched
	}
	for _, conditions := range j.Cases {
		var failing [maxConditions]int // positions of the jumps to the next case
		for i, c := range conditions {
			p.load(offsetArgs + 8*c.Arg)
			if c.Mask != whole {
				*p = append(*p, unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: c.Mask})
			}
			failing[i] = len(*p)
			p.jump(unix.BPF_JEQ, c.Value, 0, 0)
		}
		p.answer(matched)
		for _, jump := range failing[:len(conditions)] {
			(*p)[jump].Jf = uint8(len(*p) - jump - 1)
		}
	}
	p.answer(other)
}

// maxConditions is the most conditions that a case may have.
const maxConditions = 2

// program is a filter that is being built.
type program []unix.SockFilter

func (p *program) load(offset uint32) {
	*p = append(*p, unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset})
}

func (p *program) answer(a uint32) {
	*p = append(*p, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: a})
}

func (p *program) jump(test uint16, k uint32, ifTrue, ifFalse uint8) {
	*p = append(*p, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_K | test, K: k, Jt: ifTrue, Jf: ifFalse})
}
