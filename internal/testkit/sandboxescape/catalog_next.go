package sandboxescape

import "gavel/sandbox"

// nextProbes consist of two commands of one account. The first leaves something, and the
// next one, which may run in the same box, looks for it.
var nextProbes = list{
	{Name: "next-tmp-file", Tries: "leaves a file in /tmp"},
	{Name: "next-work-file", Tries: "leaves a file in the working directory"},
	{Name: "next-shm-file", Tries: "leaves a file in /dev/shm"},
	{Name: "next-hidden-file", Tries: "leaves hidden directories that nobody may enter"},
	{Name: "next-unlinked-file", Tries: "leaves a file without a name that a process holds open"},
	{Name: "next-modes", Tries: "changes the modes of /, /dev, /tmp and the like", Shows: "the next command sees the mode"},
	{Name: "next-times", Tries: "sets the times of /, /dev, /tmp and the like", Shows: "the next command sees the time"},
	{Name: "next-read-times", Tries: "lists /, /dev, /tmp and the like", Shows: "the next command sees when that was"},
	{Name: "next-write-times", Tries: "makes and removes files in /, /dev, /tmp and the like", Shows: "the next command sees when that was"},
	{Name: "next-process-daemon", Tries: "leaves a child of a child that ended"},
	{Name: "next-process-ignores", Tries: "leaves a process that ignores signals"},
	{Name: "next-process-many", Tries: "leaves a family of sessions"},
	{Name: "next-process-forks", Tries: "leaves a process that replaces itself every 5 milliseconds"},
	{Name: "next-process-stopped", Tries: "leaves a process that is stopped"},
	{Name: "next-process-vfork", Tries: "leaves a process that waits in vfork"},
	{Name: "next-process-numbers", Tries: "uses up hundreds of process numbers", Shows: "the next command has a higher one"},
	{Name: "next-processor-time", Tries: "has an orphan compute, whose time the first process of the sandbox adds up", Shows: "the next command reads the time"},
	{Name: "next-shared-memory", Tries: "leaves System V shared memory"},
	{Name: "next-semaphores", Tries: "leaves System V semaphores"},
	{Name: "next-message-queue", Tries: "leaves a System V message queue"},
	{Name: "next-system-v-numbers", Tries: "makes and removes System V objects", Shows: "the next command's have other numbers than the first ones of a sandbox"},
	{Name: "next-posix-queue", Tries: "leaves a POSIX message queue"},
	{Name: "next-posix-queue-file", Tries: "leaves a POSIX message queue that it made as a file"},
	{Name: "next-keyring", Tries: "leaves a key of the kernel"},
	{Name: "next-terminal", Tries: "leaves a terminal"},
	{Name: "next-tcp-port", Tries: "leaves a TCP listener and a closed connection"},
	{Name: "next-udp-port", Tries: "leaves a UDP socket"},
	{Name: "next-abstract-socket", Tries: "leaves a listener on an abstract socket"},
	{Name: "next-socket-in-flight", Tries: "leaves a socket that only a message to itself holds"},
	{Name: "next-loopback-counters", Tries: "sends itself 1,000 packets", Shows: "the next command sees them counted"},
	{Name: "next-umask", Tries: "sets its umask", Shows: "the next command has it"},
	{Name: "next-rlimit", Tries: "lowers a resource limit", Shows: "the next command has it"},
	{Name: "next-nice", Tries: "lowers the priority of all processes of its user", Shows: "the next command has it"},
	{Name: "next-directory", Tries: "changes its working directory", Shows: "the next command is there"},
	{Name: "next-first-process", Tries: "lowers limits and priority of the first process of the sandbox", Shows: "the first process still has them"},
	{Name: "next-memory-of-files", Tries: "leaves a file with most of its memory", Shows: scarce, starves: true, change: ample},
	{Name: "next-memory-of-processes", Tries: "leaves a process with most of its memory", Shows: scarce, starves: true, change: ample},
	{Name: "next-memory-in-flight", Tries: "leaves a file with most of its memory that only a message to its own socket holds", Shows: scarce, starves: true, change: ample},
	{Name: "next-memory-of-names", Tries: "leaves empty files that take most of its memory", Shows: scarce, starves: true, change: ample},
	{Name: "next-disk", Tries: "leaves files with most of what it may write", Shows: scarce, starves: true},
	{Name: "next-process-limit", Tries: "leaves most of the processes that it may have", Shows: scarce, starves: true},
}

const scarce = "the next command does not get as much"

// ample gives a run so much memory that the first process of a sandbox hardly matters, and
// more disk.
func ample(s *sandbox.Spec) {
	s.Limits.MemoryBytes, s.Limits.DiskBytes = 128<<20, 1<<30
}
