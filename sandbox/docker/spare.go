package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	cerrdefs "github.com/containerd/errdefs"
	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/container"
)

// kind contains everything on which a container's config depends. A pre-started container can serve any Spec of its
// kind.
type kind struct {
	root    string
	profile sandbox.Profile
	limits  sandbox.Limits // without the limits of time and log, which the engine does not know
	cpus    string         // the directory with the CPU files
}

// kindOf returns the container kind for s. s.Limits must have its defaults filled in. ok is false if s cannot use a
// pre-started container, because it needs a variation, a disk, a low priority or the machine's network. The machine's
// resolv.conf could change while such a container waits.
func kindOf(s sandbox.Spec, shown string) (kind, bool) {
	k := kind{root: s.Root, profile: s.Profile, limits: s.Limits, cpus: shown}
	k.limits.TimeMillis, k.limits.LogBytes = 0, 0
	return k, s.Yield == nil && !s.OnDisk && !s.Network && s.Variation == sandbox.Variation{}
}

// spec returns the Spec for which a spare container of this kind is created.
func (k kind) spec() sandbox.Spec {
	return sandbox.Spec{Root: k.root, Profile: k.profile, Limits: k.limits}
}

// A spare is a container that was started in advance, after a Run. Its PID 1 waits for an order, and its build
// directory is still empty. A command that gets a spare skips the engine and the runtime, which take nine tenths of the
// start time. There is at most one spare, because each needs a process, a shim and memory in the engine.
type spare struct {
	kind kind
	made chan struct{} // closed when process is set or the attempt has failed
	// process is nil if the spare could not be made. Only the goroutine that took the spare
	// out of Runner.spare may use it, and only after made is closed.
	process *process
}

// makeSpare starts a container in the background, so that the next Run with the settings k need not wait for one. At
// most one such spare container exists. A spare with other settings is replaced only after two Runs in a row have had
// the settings k.
func (r *Runner) makeSpare(k kind, facts imageFacts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	again := r.lastKind == k
	r.lastKind = k
	if r.closed || r.spoilt >= maxFailedSpares {
		return
	}
	if old := r.spare; old != nil {
		if old.kind == k || !again {
			return
		}
		r.dropLater(old)
	}
	s := &spare{kind: k, made: make(chan struct{})}
	r.spare = s
	go func() {
		defer close(s.made)
		p, err := r.startAhead(k, facts)
		if err == nil {
			s.process = p
		} else if !cerrdefs.IsNotFound(err) && !connectionLost(err) { // the image was removed, or the engine is gone
			r.countFailedSpare()
		}
	}()
}

// countFailedSpare counts a spare container that failed. After maxFailedSpares in a row, no more are started. With some runtimes,
// such as virtual machines, spares always fail.
func (r *Runner) countFailedSpare() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spoilt++
}

// startAhead creates and starts a spare container. If that fails, it removes everything that it created.
func (r *Runner) startAhead(k kind, facts imageFacts) (_ *process, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	p := r.newProcess()
	defer func() {
		if err != nil {
			err = errors.Join(err, p.abandon())
		}
	}()
	s := k.spec()
	if err := p.scratch.MakeAhead(container.TreeOf(s, 0)); err != nil {
		return nil, err
	}
	if p.id, err = r.create(ctx, p.run, s, facts, files{p.scratch, k.cpus}); err != nil {
		return nil, err
	}
	// Attach before the start: if this process is killed, the stream ends, and PID 1 ends
	// with it.
	if err := p.attach(ctx); err != nil {
		return nil, err
	}
	if _, err := r.engine.ContainerStart(ctx, p.container, client.ContainerStartOptions{}); err != nil {
		return nil, err
	}
	found, err := r.engine.ContainerInspect(ctx, p.container, client.ContainerInspectOptions{})
	if err != nil {
		return nil, err
	}
	return p, p.openPidfd(found.Container.State.Pid)
}

// openPidfd opens a pidfd for the container's first process, so that the runner can check and kill the process without the
// engine.
func (p *process) openPidfd(pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return fmt.Errorf("opening the first process of container %s: %w", p.container, err)
	}
	if !container.Holds(pid, p.id) || container.Exited(fd, 0) {
		unix.Close(fd)
		return fmt.Errorf("process %d, the init process of container %s, is not in the container's cgroup", pid, p.container)
	}
	p.pid, p.pidfd = pid, fd
	return nil
}

// takeSpare returns the spare container with the inputs of s mounted, or nil if no working spare matches s. Run then
// creates a new container, so a bad spare only costs time.
func (r *Runner) takeSpare(ctx context.Context, s sandbox.Spec, shown string) *process {
	k, ok := kindOf(s, shown)
	if !ok {
		return nil
	}
	r.mu.Lock()
	sp := r.spare
	if sp == nil || sp.kind != k {
		r.mu.Unlock()
		return nil
	}
	r.spare = nil
	r.mu.Unlock()
	select {
	case <-sp.made:
	case <-ctx.Done():
		r.dropLater(sp)
		return nil
	}
	p := sp.process
	if p == nil {
		return nil
	}
	if !p.stillWaiting(ctx) || p.fill(s) != nil {
		r.dropLater(sp)
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spoilt = 0
	return p
}

// stillWaiting reports whether the spare container is still alive and waiting for its order. It also starts to watch for the
// container's exit.
func (p *process) stillWaiting(ctx context.Context) bool {
	if container.Exited(p.pidfd, 0) || !p.streamIdle() {
		return false
	}
	// If the engine answers this call, it is alive. If the spare ends afterwards, the run
	// fails.
	p.watch(ctx, engine.WaitConditionNotRunning)
	select {
	case <-p.lost:
		return false
	case <-p.exited:
		return false
	default:
		return p.streamIdle()
	}
}

// streamIdle reports whether the container's stream is open and has no data, as expected while PID 1 waits for its order.
// It asks the kernel, because the engine may have just ended.
func (p *process) streamIdle() bool {
	conn, ok := p.stream.Conn.(interface {
		SyscallConn() (syscall.RawConn, error)
	})
	if !ok || p.stream.Reader.Buffered() > 0 {
		return false
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	var n int
	err = raw.Control(func(fd uintptr) {
		n, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN | unix.POLLRDHUP}}, 0)
	})
	return err == nil && n == 0
}

// fill mounts the inputs of s in a container that was started in advance, and checks that the container sees them.
func (p *process) fill(s sandbox.Spec) error {
	tree, err := container.TreeAnew(s, 0)
	if err == nil {
		err = p.scratch.Fill(tree)
	}
	if err != nil {
		return err // the Run makes another container and reports the reason if that fails, too
	}
	if err = p.scratch.ShownIn(p.pid, s.Surroundings().WorkRoot); err != nil {
		p.r.countFailedSpare()
	}
	return err
}

// abandon ends a container that never got an order. It kills PID 1 without the engine, which may be gone, and then
// releases the container's resources.
func (p *process) abandon() error {
	if p.pidfd < 0 {
		container.Kill(p.id, container.KillTimeout) // the container may run although its start failed
	} else if err := unix.PidfdSendSignal(p.pidfd, unix.SIGKILL, nil, 0); err == nil {
		container.Exited(p.pidfd, container.KillTimeout)
	}
	return p.end()
}

// drop waits until the spare container has been started, and then ends it.
func (s *spare) drop() error {
	<-s.made
	if s.process == nil {
		return nil
	}
	return s.process.abandon()
}

// dropLater drops a spare that was taken out of Runner.spare, in the background.
func (r *Runner) dropLater(s *spare) {
	r.removals.Go(func() {
		err := s.drop()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dropErr = errors.Join(r.dropErr, err)
	})
}

// dropSpare ends the spare, if there is one. Its container is removed in the background.
func (r *Runner) dropSpare() {
	r.mu.Lock()
	s := r.spare
	r.spare = nil
	r.mu.Unlock()
	if s != nil {
		r.dropLater(s)
	}
}

// dropSpareOf ends the spare if it uses this image, and returns when its container is
// removed.
func (r *Runner) dropSpareOf(ctx context.Context, name string) error {
	r.mu.Lock()
	s := r.spare
	if s == nil || imageName(s.kind.root, s.kind.profile) != strings.TrimSuffix(name, noVolumesSuffix) {
		r.mu.Unlock()
		return nil
	}
	r.spare = nil
	r.mu.Unlock()
	if err := s.drop(); err != nil || s.process == nil {
		return err
	}
	return r.retry(ctx, "removing a container", func(ctx context.Context) error {
		return r.remove(ctx, s.process.container)
	})
}
