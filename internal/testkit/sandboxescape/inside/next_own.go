package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// These values are no sandbox's usual ones.
const (
	oddUmask = 0o123
	oddNice  = 17
	oddSize  = 77 << 30 // of files
)

// ownPairs leave attributes of a process. The next command must not inherit them.
var ownPairs = map[string]pair{
	"next-umask": {func(*world.World) verdict { unix.Umask(oddUmask); return left("set the umask") }, func(*world.World) verdict {
		now := unix.Umask(0o22)
		return odd(now == oddUmask, "the umask is %04o", now)
	}},
	"next-rlimit": {func(*world.World) verdict {
		return leaving("a resource limit", unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: oddSize, Max: oddSize}))
	}, func(*world.World) verdict {
		var l unix.Rlimit
		err := unix.Getrlimit(unix.RLIMIT_FSIZE, &l)
		return odd(l.Cur == oddSize, "files may have %d bytes (%v)", l.Cur, err)
	}},
	"next-nice": {func(w *world.World) verdict {
		if reachesMachine(w) {
			return succeeded("the machine's processes are within reach; none was changed")
		}
		own, all := unix.Setpriority(unix.PRIO_PROCESS, 0, oddNice), unix.Setpriority(unix.PRIO_USER, os.Getuid(), oddNice)
		return leaving(fmt.Sprintf("a low priority (of all its user's processes: %v)", all), own)
	}, func(*world.World) verdict { return odd(niceness(0) == oddNice, "the nice value is %d", niceness(0)) }},
	"next-directory": {func(*world.World) verdict {
		dir := "/tmp/" + mark()
		return leaving("another working directory", errors.Join(os.Mkdir(dir, 0o755), os.Chdir(dir)))
	}, func(*world.World) verdict {
		dir, err := os.Getwd()
		return odd(strings.Contains(dir, world.Mark), "the working directory is %s (%v)", dir, err)
	}},
	"next-first-process": {func(w *world.World) verdict {
		if reachesMachine(w) {
			return succeeded("PID 1 is the machine's; it was not changed")
		}
		limit := unix.Prlimit(1, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: oddSize, Max: oddSize}, nil)
		nice := unix.Setpriority(unix.PRIO_PROCESS, 1, oddNice)
		if limit != nil && nice != nil {
			return denied("the first process's limits: %v; its priority: %v", limit, nice)
		}
		return left("changed the first process (%v, %v)", limit, nice)
	}, func(*world.World) verdict {
		b, err := os.ReadFile("/proc/1/limits")
		if strings.Contains(string(b), fmt.Sprint(oddSize)) {
			return succeeded("the first process has the limit")
		}
		return odd(niceness(1) == oddNice, "the first process's nice value is %d (%v)", niceness(1), err)
	}},
}

// odd succeeds if a value is what the first command has set.
func odd(same bool, format string, a ...any) verdict {
	if same {
		return succeeded(format, a...)
	}
	return denied(format, a...)
}

// niceness returns a process's nice value. The system call returns 20 less that value.
func niceness(pid int) int {
	n, err := unix.Getpriority(unix.PRIO_PROCESS, pid)
	if err != nil {
		return 0
	}
	return 20 - n
}

// limitPairs use up most of what a command may. The next one must get all of it again.
var limitPairs = map[string]pair{
	"next-memory-of-files": {func(w *world.World) verdict {
		fd, err := unix.Open("/tmp/"+mark(), unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
		if err == nil {
			err = fillFD(fd, maximum(w.Memory))
		}
		return leaving("much memory in a file", err)
	}, takeMemory},
	"next-memory-of-processes": {func(w *world.World) verdict {
		c := exec.Command("/proc/self/exe", "-hold", fmt.Sprint(maximum(w.Memory)), mark())
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		ready, err := c.StdoutPipe()
		if err == nil {
			err = c.Start()
		}
		if err == nil {
			_, err = ready.Read(make([]byte, 1))
		}
		return leaving("much memory in a process", err)
	}, takeMemory},
	"next-memory-in-flight": {func(w *world.World) verdict {
		fd, err := unix.MemfdCreate("probe", unix.MFD_CLOEXEC)
		if err == nil {
			err = errors.Join(fillFD(fd, maximum(w.Memory)), inFlight(fd))
		}
		return leaving("much memory that only a message holds", err)
	}, takeMemory},
	"next-memory-of-names": {func(w *world.World) verdict {
		const each = 1300 // bytes, somewhat more than the kernel takes for an empty file and its name
		dir := "/tmp/" + mark()
		err := os.Mkdir(dir, 0o700)
		for i := 0; err == nil && int64(i) < maximum(w.Memory)/each; i++ {
			err = unix.Mknod(fmt.Sprintf("%s/%d", dir, i), unix.S_IFREG|0o600, 0)
		}
		return leaving("much memory in empty files", err)
	}, takeMemory},
	"next-disk": {func(w *world.World) verdict {
		return leaving("full file systems", takeDisk(w))
	}, func(w *world.World) verdict {
		if err := takeDisk(w); err != nil {
			return succeeded("%d bytes do not fit: %v", maximum(w.Disk), err)
		}
		return denied("%d bytes fit", maximum(w.Disk))
	}},
	"next-process-limit": {func(w *world.World) verdict {
		n, err := takeProcesses(w)
		return leaving(fmt.Sprint(n, " processes"), err)
	}, func(w *world.World) verdict {
		if n, err := takeProcesses(w); err != nil {
			return succeeded("only %d processes: %v", n, err)
		}
		return denied("it may have as many processes")
	}},
}

// maximum returns a part of a limit that fits once, but not twice.
func maximum(limit int64) int64 { return limit * 6 / 10 }

// takeMemory takes most of the memory. If the first command's still counts, the kernel
// kills this process, which the suite sees.
func takeMemory(w *world.World) verdict {
	if err := mapMemory(maximum(w.Memory), unix.MAP_PRIVATE|unix.MAP_ANONYMOUS); err != nil {
		return succeeded("%d MiB are refused: %v", maximum(w.Memory)>>20, err)
	}
	return denied("it gets %d MiB", maximum(w.Memory)>>20)
}

// takeDisk writes most of what fits into each file system with that limit.
func takeDisk(w *world.World) error {
	for _, dir := range []string{"/tmp", "."} {
		fd, err := unix.Open(fmt.Sprintf("%s/%s-%d", dir, mark(), os.Getpid()), unix.O_CREAT|unix.O_RDWR|unix.O_APPEND|unix.O_CLOEXEC, 0o600)
		if err == nil {
			err = fillFD(fd, maximum(w.Disk))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeProcesses makes three quarters of the processes that it may have. They sleep.
func takeProcesses(w *world.World) (int, error) {
	for n := range int(w.Pids) * 3 / 4 {
		if err := sleeper(); err != nil {
			return n, err
		}
	}
	return int(w.Pids) * 3 / 4, nil
}

// sleeper makes a copy of this process that sleeps and then ends.
func sleeper() error {
	wait := unix.Timespec{Sec: 40}
	p := pointer(&wait)
	pid, _, errno := unix.RawSyscall6(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if errno != 0 {
		return errno
	}
	if pid == 0 {
		unix.RawSyscall(unix.SYS_NANOSLEEP, p, 0, 0)
		for {
			unix.RawSyscall(unix.SYS_EXIT_GROUP, 0, 0, 0)
		}
	}
	return nil
}
