package box

import (
	"strconv"

	"golang.org/x/sys/unix"
)

// beforeCommand is the number of the last process before each command, so that the command
// has the next one. It is above those of this process's threads.
const beforeCommand = 99

// numbers sets the numbers of new processes, so that a command has the same in every box,
// whatever ran there before.
var numbers = lastNumber(-1)

// lastNumber is the descriptor of the kernel's file with the number of the last process of
// the namespace, or -1 if the kernel was built without it.
type lastNumber int

// open opens the file before it is protected. proc is a process file system.
func (l *lastNumber) open(proc string) {
	if fd, err := unix.Open(proc+"/sys/kernel/ns_last_pid", unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
		*l = lastNumber(fd)
	}
}

func (l *lastNumber) known() bool { return *l >= 0 }

// restart gives the next process the same number as in every box.
func (l *lastNumber) restart() {
	if !l.known() {
		return
	}
	if _, err := unix.Pwrite(int(*l), []byte(strconv.Itoa(beforeCommand)), 0); err != nil {
		*l = -1
	}
}
