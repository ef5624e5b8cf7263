// Package syscallfilter has the list of system calls that commands may make, which is the same
// for all runners, and compiles it to a filter program for the kernel. It does not install
// the filter, and it does not know the calls' names; package profile does, for engines. It
// imports only x/sys, because the small first processes of sandboxes link it. Every call
// has one decision: a call that is on no list is treated as absent, and never allowed.
package syscallfilter

import (
	"slices"

	"golang.org/x/sys/unix"
)

// Decision says what happens to a system call.
type Decision uint8

// The decisions. They do not apply to calls of another architecture, whose numbers have
// other meanings. Such a call kills the process.
const (
	Absent  Decision = iota // fails with ENOSYS, as on an older kernel
	Denied                  // fails with EPERM
	Allowed                 // is passed to the kernel
	Judged                  // depends on its arguments; see Judgement
)

// Calls returns the decision for every listed system call, by number. All other calls are Absent. If supervisor is
// true, the decisions are those for a first process that simulates a clock for its command. The command itself must get
// the stricter filter.
func Calls(supervisor bool) map[uint32]Decision {
	decided := make(map[uint32]Decision)
	for _, l := range lists(supervisor) {
		for _, n := range l.calls {
			decided[n] = l.decision
		}
	}
	for _, j := range judgements {
		decided[j.Call] = Judged
	}
	return decided
}

// list is a list of calls with the same decision.
type list struct {
	calls    []uint32
	decision Decision
}

func lists(supervisor bool) []list {
	supervised := Denied
	if supervisor {
		supervised = Allowed
	}
	return []list{
		{allowedCalls, Allowed}, {nativeAllowedCalls, Allowed}, {deniedCalls, Denied}, {nativeDeniedCalls, Denied},
		{supervisorCalls, supervised}, {absentCalls, Absent},
	}
}

// A Condition holds if the low half of argument Arg, masked with Mask, is Value. The high
// half is ignored, because the kernel reads only 32 bits of these arguments.
type Condition struct {
	Arg         uint32
	Mask, Value uint32
}

// A Judgement is a rule that allows or denies one system call depending on its arguments.
type Judgement struct {
	Call uint32
	// Cases are alternatives. One of them applies if all its conditions hold.
	Cases [][]Condition
	// Deny says what happens if a case applies: the call fails with EPERM if Deny is true,
	// and is allowed if not. If no case applies, the opposite happens.
	Deny bool
}

// Judgements returns the rules for all system calls that are allowed or denied depending on their arguments.
func Judgements() []Judgement { return slices.Clone(judgements) }

const whole = ^uint32(0)

// newNamespaces are the flags with which clone makes a new namespace.
const newNamespaces = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET

// These are the arguments of personality(2) that the filter allows. linux32 and uname26 are the values that setarch
// uses. The value `fixed` turns address randomisation off, and `ask` only queries the current personality. All other
// values are denied, such as the one that makes all data executable.
const (
	linux32 = 0x8
	uname26 = 0x20000
	fixed   = 0x40000
	ask     = 0xffffffff
)

// families are the allowed address families. For netlink, only the protocol with which
// libraries list network interfaces is allowed. Others (VSOCK, ALG, PACKET) use kernel code
// that builds do not need, or lead out of the sandbox.
var families = [][]Condition{
	{{0, whole, unix.AF_UNIX}}, {{0, whole, unix.AF_INET}}, {{0, whole, unix.AF_INET6}},
	{{0, whole, unix.AF_NETLINK}, {2, whole, unix.NETLINK_ROUTE}},
}

// oldSetOptions is another number of PTRACE_SETOPTIONS on amd64.
const oldSetOptions = 21

var stopAtExit = Condition{3, unix.PTRACE_O_TRACEEXIT, unix.PTRACE_O_TRACEEXIT}

var judgements = []Judgement{
	{Call: unix.SYS_CLONE, Cases: [][]Condition{{{0, newNamespaces, 0}}}},
	// These type or paste text into the worker's terminal.
	{Call: unix.SYS_IOCTL, Deny: true, Cases: [][]Condition{{{1, whole, unix.TIOCSTI}}, {{1, whole, unix.TIOCLINUX}}}},
	// F_SETLEASE: if the machine's files belong to the command's user, a lease on one makes
	// other processes wait that open it. Builds need no leases. F_SETPIPE_SZ: a larger pipe
	// uses memory that polling cannot see. Programs must expect that a kernel refuses it.
	{Call: unix.SYS_FCNTL, Deny: true, Cases: [][]Condition{{{1, whole, unix.F_SETLEASE}}, {{1, whole, unix.F_SETPIPE_SZ}}}},
	// A process that stops at its exit waits for its tracer, and SIGKILL does not end that. Two
	// that traced each other would stay, with their memory, until the machine restarts.
	{Call: unix.SYS_PTRACE, Deny: true, Cases: [][]Condition{
		{{0, whole, unix.PTRACE_SEIZE}, stopAtExit}, {{0, whole, unix.PTRACE_SETOPTIONS}, stopAtExit}, {{0, whole, oldSetOptions}, stopAtExit},
	}},
	{Call: unix.SYS_SOCKET, Cases: families},
	{Call: unix.SYS_SOCKETPAIR, Cases: families},
	{Call: unix.SYS_PERSONALITY, Cases: [][]Condition{
		{{0, ^uint32(linux32 | uname26 | fixed), 0}}, {{0, whole, ask}},
	}},
}
