package box

import (
	"strconv"

	"golang.org/x/sys/unix"
)

// beforeCommand is written to the kernel's counter of the last used PID before each command. So every command gets the
// same PID, beforeCommand+1. The value is higher than the ids of this process's threads.
const beforeCommand = 99

// numbers controls the next PID, so that a command gets the same PIDs in every box, whatever ran there before.
var numbers = lastNumber(-1)

// lastNumber is the descriptor of the kernel file that contains the namespace's last used PID. It is -1 if the kernel
// was built without that file.
type lastNumber int

// open opens the file with the last used PID. Call it before /proc is made read-only. proc is a mount of procfs.
func (l *lastNumber) open(proc string) {
	if fd, err := unix.Open(proc+"/sys/kernel/ns_last_pid", unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
		*l = lastNumber(fd)
	}
}

func (l *lastNumber) known() bool { return *l >= 0 }

// restart resets the PID counter, so that the next process gets the same PID as in every other box.
func (l *lastNumber) restart() {
	if !l.known() {
		return
	}
	if _, err := unix.Pwrite(int(*l), []byte(strconv.Itoa(beforeCommand)), 0); err != nil {
		*l = -1
	}
}
