package box

import (
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/cpus"
	"gavel/sandbox/faketime"
	"gavel/sandbox/limithit"
	"gavel/sandbox/syscallfilter"
)

// addrNoRandomize turns address space randomisation off (linux/personality.h).
const addrNoRandomize = 0x0040000

// prepare sets up the files and mounts of one command, and returns when the command may start.
func (p *Plan) prepare() error {
	if err := p.applySteps(p.Own); err != nil {
		return err
	}
	if err := p.asUser(p.find); err != nil {
		return err
	}
	work, err := unix.Open(p.WorkRoot, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &setupError{"opening " + p.WorkRoot, err}
	}
	var hollow, emptyTmp uint64
	if p.PollBytes > 0 {
		hollow = writtenBytes(p.WorkRoot)
		emptyTmp = writtenBytes("/tmp")
	}
	if err := (Report{Kind: Ready}).send(controlFD, work); err != nil {
		return &setupError{"reporting", err}
	}
	unix.Close(work)
	if p.Waits {
		awaitGo()
	}
	if p.PollBytes > 0 {
		p.filled = max(writtenBytes(p.WorkRoot), hollow) - hollow
		p.warm = max(writtenBytes("/tmp"), emptyTmp) - emptyTmp
	}
	if !p.Kept { // a kept box has them already
		startSpareThreads(spareThreads)
	}
	numbers.restart()
	return nil
}

// awaitGo returns when the runner allows the command to start.
func awaitGo() {
	var body [len(GoMessage)]byte
	for {
		n, err := unix.Read(controlFD, body[:])
		if err == unix.EINTR {
			continue
		}
		if err != nil || n == 0 { // the runner does not need this box any more
			unix.Exit(0)
		}
		return
	}
}

// asUser calls f with the command's rights to files. New files belong to the command's
// user.
func (p *Plan) asUser(f func() error) error {
	if p.User < 0 {
		return f()
	}
	if p.Kept { // this is the mounter
		setFileSystemID(p.User)
		defer setFileSystemID(0)
		return f()
	}
	// A thread that changes its user is no longer killed when the spawner dies, so the first
	// one must not do it.
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // without an end, so that the thread ends with the goroutine
		setFileSystemID(p.User)
		done <- f()
	}()
	return <-done
}

// setFileSystemID sets this thread's file system UID and GID. The kernel ignores ids that the thread may not assume.
func setFileSystemID(id int) {
	_ = unix.Setfsgid(id)
	_ = unix.Setfsuid(id)
}

// find looks up the program in the command's directory.
func (p *Plan) find() error {
	if len(p.Argv) == 0 {
		return nil
	}
	if err := unix.Chdir(p.Dir); err != nil {
		return &setupError{"entering the working directory " + p.Dir, err}
	}
	p.program, p.missing = lookUp(p.Argv[0], p.Env)
	return unix.Chdir("/")
}

// run starts the command, waits for its end and returns how it ended.
func (p *Plan) run() Report {
	if len(p.CPUs) > 0 {
		if err := cpus.Bind(p.CPUs); err != nil {
			return failure(&setupError{"binding to CPUs", err})
		}
	}
	if p.FixedAddresses {
		// This applies to this thread, which forks. Programs inherit it.
		if _, _, errno := unix.Syscall(unix.SYS_PERSONALITY, addrNoRandomize, 0, 0); errno != 0 {
			return failure(&setupError{"fixing addresses", errno})
		}
	}
	if p.Idle { // also for this thread; where that is refused, the command runs as any other
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_IDLE, Nice: niceness()}, 0)
	}
	unix.Umask(int(p.Umask))
	err := p.missing
	if err == nil {
		var r Report
		before := cpus.ChildrenNanos() // of a kept box's earlier commands
		if r, err = p.start(); err == nil {
			r.CPU, r.Full = cpus.ChildrenNanos()-before, limithit.Full(p.WorkRoot)
			if p.PollBytes > 0 {
				r.Begun = peakTasks()
			}
			return r
		}
	}
	r := Report{Kind: LaunchFailed}
	r.Errno, _ = err.(unix.Errno)
	return r
}

// niceness returns this thread's nice value, which the thread may not lower. The system call returns 20 minus the nice
// value.
func niceness() int32 {
	n, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // never fails for the caller
	return int32(20 - n)
}

// start starts the program and waits for its end. Its error is execve's.
func (p *Plan) start() (Report, error) {
	begun := time.Now()
	null, err := unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0) // its own, because a lock on it would stay
	if err != nil {
		return failure(&setupError{"opening /dev/null", err}), nil
	}
	defer unix.Close(null)
	files := [3]uintptr{uintptr(null), uintptr(p.logs[0]), uintptr(p.logs[len(p.logs)-1])}
	if p.Clock {
		if err := unix.Chdir(p.Dir); err != nil {
			return Report{}, err
		}
		tree, err := faketime.Start(p.Time, faketime.Command{Program: p.program, Argv: p.Argv, Env: p.Env, Files: files, Filter: syscallfilter.Program()})
		if e, ok := err.(*faketime.SetupError); ok {
			return Report{Kind: SetupFailed, Text: e.Error()}, nil
		}
		if err != nil {
			return Report{}, err
		}
		st, err := tree.Wait()
		if inGrace() {
			_, _ = tree.Wait() // it fails when no process is left
		}
		return endOf(st, err, begun), nil
	}
	sys := &syscall.SysProcAttr{Setsid: true}
	if p.User >= 0 {
		id := uint32(p.User)
		sys.Credential = &syscall.Credential{Uid: id, Gid: id, Groups: []uint32{id}} // the same as in Docker
	}
	pid, err := syscall.ForkExec(p.program, p.Argv, &syscall.ProcAttr{Dir: p.Dir, Env: p.Env, Files: files[:], Sys: sys})
	if err != nil {
		return Report{}, err
	}
	st, err := reap(pid)
	if inGrace() {
		_, _ = reap(0) // it fails when no process is left
	}
	return endOf(st, err, begun), nil
}

// inGrace returns whether GraceMessage has come.
func inGrace() bool {
	var body [len(GraceMessage)]byte
	n, _, err := unix.Recvfrom(controlFD, body[:], unix.MSG_DONTWAIT)
	return err == nil && string(body[:n]) == GraceMessage
}

// reap collects every process that ends, as the first process of a PID namespace must, until the command ends. If a
// child has called PTRACE_TRACEME, wait4 also reports when it stops. reap ignores such reports, so the child stays
// stopped, as it would under any parent that is not a debugger.
func reap(command int) (st syscall.WaitStatus, err error) {
	for {
		pid, err := syscall.Wait4(-1, &st, 0, nil)
		if err != nil && err != syscall.EINTR || pid == command && !st.Stopped() {
			return st, err
		}
	}
}

// endOf returns the Report that says how the command ended.
func endOf(st syscall.WaitStatus, err error, begun time.Time) Report {
	if err != nil {
		return Report{Kind: SetupFailed, Text: "waiting for the command: " + err.Error()}
	}
	r := Report{Kind: Exited, Code: int32(st.ExitStatus()), Nanos: int64(time.Since(begun))}
	if st.Signaled() {
		r.Kind, r.Code = Signaled, int32(st.Signal())
	}
	return r
}

// lookUp finds a command as execvp does: a name without a slash is looked up in PATH. If
// PATH has only files that cannot be executed, the error says that, rather than that there
// is no file.
func lookUp(name string, env []string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	var search string
	for _, kv := range env {
		if v, ok := strings.CutPrefix(kv, "PATH="); ok {
			search = v
		}
	}
	found := unix.ENOENT
	for dir := range strings.SplitSeq(search, ":") {
		if dir == "" {
			dir = "."
		}
		p := dir + "/" + name
		var st unix.Stat_t
		if unix.Stat(p, &st) != nil || st.Mode&unix.S_IFMT == unix.S_IFDIR {
			continue
		}
		if unix.Faccessat(unix.AT_FDCWD, p, unix.X_OK, unix.AT_EACCESS) == nil { // with the command's rights, see asUser
			return p, nil
		}
		found = unix.EACCES
	}
	return "", found
}
