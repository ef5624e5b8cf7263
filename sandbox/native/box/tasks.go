package box

import (
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// maxTasks is the largest number of processes and threads that a poll has seen. It is the only sign that a command has
// reached RLIMIT_NPROC, because the kernel does not count those refusals. It misses a peak between two polls.
var maxTasks atomic.Int64

// tasks counts the threads of these processes and of this one. Processes that are not reaped yet count too.
func tasks(pids []int) int64 {
	const ownLinks = 2 // a directory of threads has one more link for each
	n := max(int64(ownThreads.count())-ownLinks, 0)
	for _, pid := range pids {
		var st unix.Stat_t
		if unix.Stat("/proc/"+strconv.Itoa(pid)+"/task", &st) == nil {
			n += max(int64(st.Nlink)-ownLinks, 0)
		}
	}
	return n
}

// peakTasks returns the largest number of processes and threads that the sandbox had at once. Call it when the command
// has just been reaped.
//
// Polling can miss the peak, because a shell exits as soon as it cannot fork. So peakTasks also counts the tasks that
// exist now, plus one for the command, and returns the larger number.
func peakTasks() int64 {
	left, _ := processes() // without the list, the polls decide
	return max(maxTasks.Load(), tasks(left)+1)
}
