package syscallfilter

import "golang.org/x/sys/unix"

// machineCalls are denied to a command without namespaces, because they reach objects of the whole machine. Landlock
// does not keep a command from named sockets, such as Docker's or the session's bus.
var machineCalls = []uint32{
	unix.SYS_SOCKET,
	unix.SYS_SHMGET, unix.SYS_SHMAT, unix.SYS_SHMCTL, unix.SYS_SEMGET, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP, unix.SYS_SEMCTL,
	unix.SYS_MSGGET, unix.SYS_MSGSND, unix.SYS_MSGRCV, unix.SYS_MSGCTL, unix.SYS_MQ_OPEN, unix.SYS_MQ_UNLINK,
}

// socketType is the part of a socket's type without its flags (SOCK_TYPE_MASK in linux/net.h).
const socketType = 0xf

// processJudgements replaces the usual argument rules for a command that runs without namespaces.
var processJudgements = []Judgement{
	// A datagram socket of a pair could still send to any named socket.
	{Call: unix.SYS_SOCKETPAIR, Cases: [][]Condition{
		{{0, whole, unix.AF_UNIX}, {1, socketType, unix.SOCK_STREAM}}, {{0, whole, unix.AF_UNIX}, {1, socketType, unix.SOCK_SEQPACKET}},
	}},
	// A command sets only its own limits and priority. A low limit would end another process of the user.
	{Call: unix.SYS_PRLIMIT64, Cases: [][]Condition{{{0, whole, 0}}}},
	{Call: unix.SYS_SETPRIORITY, Cases: [][]Condition{{{0, whole, unix.PRIO_PROCESS}, {1, whole, 0}}}},
}
