package native

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/retry"
	"gavel/sandbox"
	"gavel/sandbox/native/box"
	"gavel/sandbox/timerslack"
)

// These constants control how quickly a dead spawner is restarted.
const (
	restartPause    = 10 * time.Millisecond // doubled each time the spawner dies early
	maxRestartPause = time.Second
	steadyAfter     = 10 * time.Second // a spawner that lived longer than this worked
	spawnerTimeout  = 5 * time.Second  // how long a Run waits for the next spawner
)

// spawner keeps one spawner process running. It is safe for concurrent use.
type spawner struct {
	program *os.File // the binary to start; nil means this process's own
	done    chan struct{}

	mu      sync.Mutex
	process *spawnerProcess // nil while there is none
	changed chan struct{}   // closed and replaced each time process changes
	closed  bool
	failure error // error of the latest start
}

// spawnerProcess is one process of the spawner.
type spawnerProcess struct {
	socket *os.File
	died   chan struct{} // closed when the process was reaped
	cmd    *exec.Cmd
}

func (p *spawnerProcess) dead() bool {
	select {
	case <-p.died:
		return true
	default:
		return false
	}
}

// startSpawner starts the first spawner, and the goroutine that replaces it when it dies.
func startSpawner(binary []byte) (*spawner, error) {
	s := &spawner{done: make(chan struct{}), changed: make(chan struct{})}
	if len(binary) > 0 {
		f, err := executable(binary)
		if err != nil {
			return nil, err
		}
		s.program = f
	}
	go s.supervise()
	if _, err := s.wait(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// executable returns a file in memory with the program, so that no file system has to allow
// execution.
func executable(binary []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("gavel-init", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING|unix.MFD_EXEC)
	if err == unix.EINVAL { // before Linux 6.3, all such files are executable and the flag is unknown
		fd, err = unix.MemfdCreate("gavel-init", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	}
	if err != nil {
		return nil, fmt.Errorf("creating an executable in memory: %w", err)
	}
	f := os.NewFile(uintptr(fd), "gavel-init")
	if _, err = f.Write(binary); err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE|unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_SEAL)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("creating an executable in memory: %w", err)
	}
	return f, nil
}

// supervise starts a spawner process, and restarts it whenever it dies, until close is called. It stays locked to its
// thread, because a child is killed when the thread that started it ends.
func (s *spawner) supervise() {
	runtime.LockOSThread()
	defer close(s.done)
	pauses := retry.Backoff{First: restartPause, Most: maxRestartPause}
	for {
		p, err := s.start()
		if !s.publish(p, err) {
			return
		}
		if err == nil {
			began := time.Now()
			_ = p.cmd.Wait() // it is replaced, however it ended
			close(p.died)
			p.socket.Close()
			if time.Since(began) > steadyAfter {
				pauses.Reset()
			}
			if !s.publish(nil, nil) {
				return
			}
		}
		time.Sleep(pauses.Next())
	}
}

func (s *spawner) start() (*spawnerProcess, error) {
	if box.IsRole() { // each spawner would start the next, until the machine has no process ids left
		return nil, errors.New("this program was started as a part of the sandbox, and did not hand over to it at its start")
	}
	ours, theirsFD, err := socketPair("spawner")
	if err != nil {
		return nil, fmt.Errorf("creating the spawner's socket: %w", err)
	}
	theirs := os.NewFile(uintptr(theirsFD), "spawner")
	defer theirs.Close()
	program := "/proc/self/exe"
	if s.program != nil {
		// The path uses this process's id, because the descriptor may have another number
		// in the child.
		program = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), s.program.Fd())
	}
	cmd := &exec.Cmd{
		Path: program, Args: []string{box.SpawnerName}, Env: []string{}, Dir: "/",
		ExtraFiles: []*os.File{theirs},
		// With its own session, the spawner does not get interrupts from the terminal. The
		// worker decides when it ends.
		SysProcAttr: &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true},
	}
	if err := timerslack.With(timerslack.Usual, cmd.Start); err != nil { // boxes with a clock inherit it
		ours.Close()
		return nil, fmt.Errorf("starting the spawner: %w", err)
	}
	return &spawnerProcess{socket: ours, died: make(chan struct{}), cmd: cmd}, nil
}

// socketPair makes a pair of sockets that keep message boundaries: one for this process,
// with deadlines, and a blocking one for the other process.
func socketPair(name string) (ours *os.File, theirs int, err error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, -1, err
	}
	if err := unix.SetNonblock(pair[0], true); err != nil {
		closeAll(pair[:])
		return nil, -1, err
	}
	return os.NewFile(uintptr(pair[0]), name), pair[1], nil
}

// publish sets the current process, which may be nil. It returns false if the spawner is
// closed.
func (s *spawner) publish(p *spawnerProcess, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.process, s.failure = p, err
	close(s.changed)
	s.changed = make(chan struct{})
	if s.closed && p != nil { // it was closed during the start, so close did not end this process
		p.socket.Close()
		_ = p.cmd.Wait()
		s.process = nil
	}
	return !s.closed
}

// wait returns the running spawner. If it has died, wait waits some time for the next one.
func (s *spawner) wait() (*spawnerProcess, error) {
	late := time.NewTimer(spawnerTimeout)
	defer late.Stop()
	for {
		s.mu.Lock()
		p, changed, closed, failure := s.process, s.changed, s.closed, s.failure
		s.mu.Unlock()
		if closed {
			return nil, fmt.Errorf("%w: the runner is closed", sandbox.ErrUnavailable)
		}
		if p != nil && !p.dead() {
			return p, nil
		}
		select {
		case <-changed:
		case <-late.C:
			if failure == nil {
				failure = errors.New("the process that starts sandboxes keeps dying")
			}
			return nil, fmt.Errorf("%w: %w", sandbox.ErrUnavailable, failure)
		}
	}
}

// send writes one message with descriptors to a socket.
func send(socket *os.File, body []byte, fds []int) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	rights := unix.UnixRights(fds...)
	var sendErr error
	err = raw.Write(func(fd uintptr) bool {
		sendErr = unix.Sendmsg(int(fd), body, rights, nil, unix.MSG_NOSIGNAL)
		return sendErr != unix.EAGAIN && sendErr != unix.EINTR
	})
	return errors.Join(err, sendErr)
}

// close ends the spawner and waits until it has ended.
func (s *spawner) close() {
	s.mu.Lock()
	s.closed = true
	if s.process != nil {
		s.process.socket.Close() // the spawner exits when its requests end
	}
	s.mu.Unlock()
	<-s.done
	if s.program != nil {
		s.program.Close()
	}
}
