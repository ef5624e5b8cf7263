package box

import (
	"errors"
	"math"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"gavel/sandbox/timerslack"
)

// HostBase is the host UID of a sandbox's root, if the worker can choose users. The sandbox's other users follow it, so
// none of them is the machine's root. It is above the ranges that systemd gives to containers. It is below 2^31,
// because file systems and programs treat higher ids differently.
const HostBase = 0x7a7a0000

// Users is the number of user ids inside a sandbox. It covers all users of images, and the build's own user.
const Users = 1 << 16

// HostSingle is the host UID of a sandbox's only user, if the worker can choose users. This user owns the inputs.
const HostSingle = HostBase + 65534

// boxCapabilities are the capabilities that the first process needs in its own user
// namespace: for mounts, the host name, the loopback interface, dropping capabilities,
// writing to directories of other owners, and changing owners. It drops them all before the
// command starts.
var boxCapabilities = []uintptr{
	unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN, unix.CAP_SETPCAP, unix.CAP_SYS_CHROOT, unix.CAP_DAC_OVERRIDE,
	unix.CAP_CHOWN, unix.CAP_FOWNER,
}

// serve starts a box for each request, until the worker is gone.
func serve(socket int) {
	// The worker set this before exec, too, but exec may have cleared it. If the worker
	// died before this call, the socket below has no peer.
	if unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0) != nil {
		unix.Exit(1)
	}
	if closeOnExec(SpawnerRequestFD) != nil {
		unix.Exit(1)
	}
	null, err := unix.Open("/dev/null", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		unix.Exit(1)
	}
	var body [64]byte
	rights := make([]byte, unix.CmsgSpace(maxFDs*4))
	for {
		n, rn, _, _, err := unix.Recvmsg(socket, body[:], rights, unix.MSG_CMSG_CLOEXEC)
		if err == unix.EINTR {
			continue
		}
		if err != nil || n == 0 { // the worker closed its end or is dead
			return
		}
		fds := receivedFDs(rights[:rn])
		q, err := DecodeRequest(body[:n])
		if err == nil && len(fds) > 0 {
			spawn(q, null, fds)
		}
		for _, fd := range fds {
			unix.Close(fd)
		}
	}
}

// closeOnExec closes all descriptors from first on in every program that is started later.
// The program that started the worker may have left some open. If one of them were a
// directory of the machine, it would be a way out of the sandbox.
func closeOnExec(first uint) error {
	return unix.CloseRange(first, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC)
}

// spawn starts one box and reports to its control socket.
func spawn(q Request, null int, fds []int) {
	control := fds[0]
	files := []uintptr{uintptr(null), uintptr(null), uintptr(null), uintptr(control)}
	for _, fd := range fds[1:] {
		files = append(files, uintptr(fd))
	}
	late := timerslack.Box
	if q.Clock {
		late = timerslack.Usual
	}
	pid, pidfd := 0, -1
	err := timerslack.With(late, func() (err error) {
		pid, err = syscall.ForkExec("/proc/self/exe", []string{boxName, strconv.Itoa(len(fds) - 1)}, &syscall.ProcAttr{
			Env:   []string{"GOGC=off", "GOMAXPROCS=2"}, // a command takes only a few kilobytes, and threads count against its limit
			Files: files,
			Sys:   boxAttributes(q, &pidfd),
		})
		return err
	})
	if err != nil {
		var errno syscall.Errno
		errors.As(err, &errno)
		// If this fails, the runner is gone, and nobody waits for this box.
		_ = Report{Kind: SpawnFailed, Errno: errno}.send(control, -1)
		return
	}
	// Each command costs one thread here, which waits for the box. The runner limits the
	// number of commands.
	kept, err := unix.FcntlInt(uintptr(control), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		kept = -1 // the box is still reaped, but nobody learns how it ended
	}
	go reapBox(pid, kept)
	if (Report{Kind: Spawned}).send(control, pidfd) != nil {
		// The runner is gone, so the box must not run. ESRCH means that it has ended
		// already.
		_ = unix.PidfdSendSignal(pidfd, unix.SIGKILL, nil, 0)
	}
	unix.Close(pidfd)
}

// reapBox waits for a box to end. If a signal killed the box, reapBox tells the runner,
// because the box cannot. It closes control.
func reapBox(pid, control int) {
	for {
		var st syscall.WaitStatus
		_, err := syscall.Wait4(pid, &st, 0, nil)
		if err == syscall.EINTR {
			continue
		}
		if err == nil && st.Signaled() {
			_ = Report{Kind: Killed, Code: int32(st.Signal())}.send(control, -1) // if this fails, the runner is gone
		}
		unix.Close(control)
		return
	}
}

func boxAttributes(q Request, pidfd *int) *syscall.SysProcAttr {
	sys := &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID |
			syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
		Pdeathsig:   syscall.SIGKILL,
		AmbientCaps: boxCapabilities,
		PidFD:       pidfd,
	}
	if q.Network {
		sys.Cloneflags &^= syscall.CLONE_NEWNET
	}
	if q.Ranged || q.Single {
		all := []syscall.SysProcIDMap{{ContainerID: 0, HostID: HostBase, Size: Users}}
		if q.Single {
			all[0] = syscall.SysProcIDMap{ContainerID: q.UID, HostID: HostSingle, Size: 1}
		}
		sys.UidMappings, sys.GidMappings = all, all
		sys.Credential = &syscall.Credential{Uid: uint32(q.UID), Gid: uint32(q.UID)}
		if q.UID != 0 {
			sys.Credential.Groups = []uint32{uint32(q.UID)} // the same as in Docker
		}
		sys.GidMappingsEnableSetgroups = true
		return sys
	}
	sys.UidMappings = []syscall.SysProcIDMap{{ContainerID: q.UID, HostID: os.Getuid(), Size: 1}}
	sys.GidMappings = []syscall.SysProcIDMap{{ContainerID: q.UID, HostID: os.Getgid(), Size: 1}}
	return sys
}

func receivedFDs(rights []byte) []int {
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil {
		return nil
	}
	var fds []int
	for _, m := range messages {
		if got, err := unix.ParseUnixRights(&m); err == nil {
			fds = append(fds, got...)
		}
	}
	return fds
}
