package box

import (
	"runtime"
	"slices"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/sandbox/syscallfilter"
)

// A kept box runs one command after another, for the same account and in the same room. The
// commands get their own directories, and no process of one is left when the next begins.
// Two threads share the work. The launcher, this process's first thread, starts the
// commands, and ends and reaps all that they leave. It cannot mount. The mounter prepares and
// removes their directories. As the command is another user than this process, it can
// neither send signals to it nor change its limits.

// KeptThreads is how many extra threads a reusable box has: the mounter, the seccomp listener and two spare threads.
// They are created before the first command. A later thread would change the PIDs that a command gets, or fail at the
// command's process limit.
const KeptThreads = 4

// collectAfter is the total size of plans after which the box runs the garbage collector, because its memory counts
// against the commands' limit. The collection runs between two commands, because it may need new threads and a command
// may have used up the process limit.
const collectAfter = 1 << 20

// runReusableBox runs one command after another, as long as the runner sends plans. It returns only if the setup before the first
// command fails.
func runReusableBox(first *Plan) error {
	plans, ends := make(chan *Plan), make(chan Report)
	startSpareThreads(KeptThreads)
	go runMounter(first, plans, ends)
	if err := dropPrivileges(launchCapabilities); err != nil {
		return err
	}
	if err := watchIPC(); err != nil {
		return err
	}
	for p := range plans {
		r := p.run()
		for _, fd := range p.logs {
			unix.Close(fd)
		}
		if err := endAll(); err != nil {
			r = failure(&setupError{"ending the processes of a command", err})
		}
		ends <- r
	}
	return nil // the mounter never closes the channel
}

// runMounter runs on the thread that mounts and unmounts each command's files. It sends a plan to plans when its mounts are
// ready, and reports the command's end to the runner.
func runMounter(p *Plan, plans chan<- *Plan, ends <-chan Report) {
	runtime.LockOSThread() // it has its own directory, umask and file system user
	if err := unix.Chdir("/"); err != nil {
		exit(failure(&setupError{"entering the root", err}))
	}
	room := p
	var before traces
	if err := before.snapshot(); err != nil {
		exit(failure(err))
	}
	for read := 0; ; {
		if err := p.prepare(); err != nil {
			exit(failure(err))
		}
		plans <- p
		r := <-ends
		r.Kept = r.Kind != SetupFailed && numbers.known() && !madeIPCObject.Load() && !before.changed()
		if !r.Kept {
			exit(r)
		}
		if r.send(controlFD, -1) != nil { // the runner is gone
			unix.Exit(0)
		}
		if err := p.clear(); err != nil {
			exit(failure(err))
		}
		if read += p.size; read > collectAfter {
			runtime.GC()
			read = 0
		}
		next, err := receivePlan()
		if err != nil {
			exit(failure(err))
		}
		next.inheritRoom(room)
		p = next
	}
}

// endAll kills and reaps every process of the sandbox but this one. A process that is
// killed cannot start another.
func endAll() error {
	if err := unix.Kill(-1, unix.SIGKILL); err != nil && err != unix.ESRCH {
		return err
	}
	for {
		_, err := unix.Wait4(-1, nil, unix.WALL, nil)
		if err == unix.ECHILD {
			return nil
		}
		if err != nil && err != unix.EINTR {
			return err
		}
	}
}

// clear unmounts the mounts of the plan's command. The runner can still read the command's files.
func (p *Plan) clear() error {
	for _, s := range slices.Backward(p.Own) {
		switch s.Op {
		case Tmpfs, Overlay, Copy:
			if err := unix.Unmount(s.Target, unix.MNT_DETACH); err != nil {
				return &setupError{"unmounting /" + s.Target, err}
			}
		}
	}
	return nil
}

// madeIPCObject is set when a command has created a System V object or a message queue. The box cannot be reused then,
// because these objects outlive the command, and their ids keep counting up even after they are removed.
var madeIPCObject atomic.Bool

// watchIPC installs the seccomp filter for this thread and its commands, with a listener that sets madeIPCObject. If an
// outer sandbox already has a listener, the kernel refuses another. The box is then used for only one command.
func watchIPC() error {
	listener, errno := install(syscallfilter.WatchedProgram(), unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if errno == unix.EINVAL { // before Linux 5.19
		listener, errno = install(syscallfilter.WatchedProgram(), unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
	}
	if errno == unix.EBUSY {
		madeIPCObject.Store(true)
		_, errno = install(syscallfilter.Program(), 0)
	} else if errno == 0 {
		go listen(listener)
	}
	if errno != 0 {
		return &setupError{"filtering system calls", errno}
	}
	return nil
}

// notification and answer are the kernel's struct seccomp_notif and seccomp_notif_resp.
type (
	notification struct {
		id         uint64
		pid, flags uint32
		call, arch uint32
		pointer    uint64
		args       [6]uint64
	}
	answer struct {
		id    uint64
		value int64
		errno int32
		flags uint32
	}
)

// listen sets madeIPCObject for each system call that the filter reports, and only then lets the call continue.
func listen(fd int) {
	for {
		var n notification
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		switch errno {
		case 0:
			madeIPCObject.Store(true)
			a := answer{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			// This fails if the process was killed meanwhile.
			_, _, _ = unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&a)))
		case unix.EINTR, unix.ENOENT: // ENOENT means that the process was killed meanwhile
		default:
			exit(failure(&setupError{"watching system calls", errno}))
		}
	}
}
