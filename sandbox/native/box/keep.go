package box

import (
	"runtime"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/sandbox/seccomp"
)

// A kept box runs one command after another, for the same account and in the same room. The
// commands get their own directories, and no process of one is left when the next begins.
// Two threads share the work. The launcher, this process's first thread, starts the
// commands, and ends and reaps all that they leave. It cannot mount. The mounter prepares and
// removes their directories. As the command is another user than this process, it can
// neither send signals to it nor change its limits.

// KeptThreads is how many more threads a kept box has than others: the mounter, the
// listener and two spare ones. They are made before the first command, because a later one
// would take a number that every other command gets, or fail at the command's limit.
const KeptThreads = 4

// collectAfter is after how many bytes of plans the memory of this process is collected, which
// counts against the commands' limit. It is done between two of them, because it may take new
// threads, and a command may have used up the limit.
const collectAfter = 1 << 20

// keep runs commands as long as the runner sends plans. It returns only an error from
// before the first command.
func keep(first *Plan) error {
	plans, ends := make(chan *Plan), make(chan Report)
	settle(KeptThreads)
	go mount(first, plans, ends)
	if err := dropPrivileges(launching); err != nil {
		return err
	}
	if err := watch(); err != nil {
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

// mount is the mounter. It passes each plan on when its directories are made, and reports
// the command's end.
func mount(p *Plan, plans chan<- *Plan, ends <-chan Report) {
	runtime.LockOSThread() // it has its own directory, umask and file system user
	if err := unix.Chdir("/"); err != nil {
		exit(failure(&setupError{"entering the root", err}))
	}
	room := p
	var before traces
	if err := before.look(); err != nil {
		exit(failure(err))
	}
	for read := 0; ; {
		if err := p.prepare(); err != nil {
			exit(failure(err))
		}
		plans <- p
		r := <-ends
		r.Kept = r.Kind != SetupFailed && numbers.known() && !lasting.Load() && !before.left()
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
		next.enter(room)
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

// clear unmounts what the plan's steps mounted. The runner may still read the command's
// files.
func (p *Plan) clear() error {
	for i := len(p.Own) - 1; i >= 0; i-- {
		switch s := p.Own[i]; s.Op {
		case Tmpfs, Overlay, Copy:
			if err := unix.Unmount(s.Target, unix.MNT_DETACH); err != nil {
				return &setupError{"unmounting /" + s.Target, err}
			}
		}
	}
	return nil
}

// lasting is set when a command has made a System V object or a message queue. These outlive it,
// and their numbers go on even after they were removed.
var lasting atomic.Bool

// watch installs the filter for this thread and its commands, and has lasting set. If an
// outer sandbox has a listener already, the kernel refuses another. The box is then for one
// command.
func watch() error {
	listener, errno := install(seccomp.WatchedProgram(), unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if errno == unix.EINVAL { // before Linux 5.19
		listener, errno = install(seccomp.WatchedProgram(), unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
	}
	if errno == unix.EBUSY {
		lasting.Store(true)
		_, errno = install(seccomp.Program(), 0)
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

// listen lets every reported call continue. The command cannot use what the call makes
// before lasting is set.
func listen(fd int) {
	for {
		var n notification
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		switch errno {
		case 0:
			lasting.Store(true)
			a := answer{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			// This fails if the process was killed meanwhile.
			_, _, _ = unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&a)))
		case unix.EINTR, unix.ENOENT: // ENOENT means that the process was killed meanwhile
		default:
			exit(failure(&setupError{"watching system calls", errno}))
		}
	}
}
