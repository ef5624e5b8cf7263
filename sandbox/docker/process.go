package docker

import (
	"context"
	"errors"
	"fmt"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/oom"
)

// process represents one container, from before its creation until it is dead. All its methods run in one goroutine:
// that of Run, or the one that starts a spare container. The goroutine that reads the stream uses only the Course's log
// and report.
type process struct {
	r         *Runner
	run       string
	scratch   container.Scratch
	container string // its name
	id        string // the engine's id of the container, which its cgroup has, too
	course    *container.Course
	oomKills  int64 // oom.MachineKills before the command was sent

	stream  *client.HijackedResponse // nil if not attached
	drained chan error               // receives the error with which the stream ended, once; nil before sendOrder

	pid, pidfd int // of a spare's first process; otherwise 0 and -1
	exited     <-chan engine.WaitResponse
	lost       <-chan error
	unwatch    context.CancelFunc // ends the wait for exited and lost; nil before watch
}

// newProcess names a new container and registers its run, so that no sweep removes it.
func (r *Runner) newProcess() *process {
	run := container.NewRunID()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs[run] = true
	return &process{r: r, run: run, scratch: r.place.Run(run), container: containerName(run), pidfd: -1}
}

// end releases everything that the process holds. The container must be dead or idle. The
// tmpfs is removed first, so that it does not use memory while the engine removes the
// container in the background.
func (p *process) end() error {
	p.detach()
	if p.unwatch != nil {
		p.unwatch()
	}
	if p.pidfd >= 0 {
		unix.Close(p.pidfd)
		p.pidfd = -1
	}
	err := p.scratch.Remove()
	p.r.discard(p.run)
	return err
}

// attach connects to the streams of the created container.
func (p *process) attach(ctx context.Context) error {
	attached, err := p.r.engine.ContainerAttach(ctx, p.container, client.ContainerAttachOptions{Stream: true, Stdin: true, Stdout: true, Stderr: true})
	if cerrdefs.IsNotFound(err) || cerrdefs.IsInvalidArgument(err) {
		// The error is not wrapped, because callers would blame the image or the Spec.
		return errors.New(err.Error())
	}
	if err != nil {
		return err
	}
	p.stream = &attached.HijackedResponse
	return nil
}

// sendOrder sends the order to PID 1, and starts forwarding PID 1's output and report to course.
func (p *process) sendOrder(order pid1.Order, course *container.Course) {
	p.oomKills = oom.MachineKills()
	stream := p.stream
	drained := make(chan error, 1)
	p.course, p.drained, course.Input = course, drained, stream.Conn
	go func() {
		_, err := stdcopy.StdCopy(course.Output, &course.Report, stream.Reader)
		drained <- err
	}()
	// The engine accepts input before the container starts, as much as its buffers take. If
	// the order does not arrive, the command does not start, and Watch notices.
	go stream.Conn.Write(pid1.AppendOrder(nil, order))
}

// watch starts to wait for the container's exit. If the engine does not answer in time, it
// counts as lost.
func (p *process) watch(ctx context.Context, until engine.WaitCondition) {
	watched, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.unwatch = cancel
	late := time.AfterFunc(callTimeout, cancel)
	defer late.Stop()
	wait := p.r.engine.ContainerWait(watched, p.container, client.ContainerWaitOptions{Condition: until})
	p.exited, p.lost = wait.Result, wait.Error
}

// detach closes the streams, which also ends the container. It waits for the goroutine that
// reads them, so that nothing is logged after Run returns.
func (p *process) detach() {
	if p.stream == nil {
		return
	}
	p.stream.Close()
	p.awaitStream(0)
	p.stream = nil
}

// start starts a container to which the command was sent.
func (p *process) start(ctx context.Context) error {
	p.watch(ctx, engine.WaitConditionNextExit)
	// The call ignores a cancelled ctx, so that it is always known whether the container
	// has started.
	starting, cancelStart := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancelStart()
	_, err := p.r.engine.ContainerStart(starting, p.container, client.ContainerStartOptions{})
	switch {
	case err == nil:
		return nil
	case connectionLost(err) || starting.Err() != nil: // it may have started
		return p.abortLostEngine(ctx, err)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return container.Unavailable(fmt.Errorf("starting a container: %w", err))
}

// follow waits until the command and its container have ended, and returns the result.
func (p *process) follow(ctx context.Context) (sandbox.Result, error) {
	var exitCode int64
	ended := make(chan error, 1)
	go func() {
		select {
		case answer := <-p.exited:
			exitCode = answer.StatusCode
			ended <- nil
		case err := <-p.lost:
			ended <- err
		}
	}()
	p.course.First = func() (int, bool) {
		asking, cancel := context.WithTimeout(ctx, time.Second) // the command runs meanwhile
		defer cancel()
		found, err := p.r.engine.ContainerInspect(asking, p.container, client.ContainerInspectOptions{})
		if err != nil || found.Container.State == nil {
			return 0, false
		}
		pid := found.Container.State.Pid
		return pid, container.Holds(pid, p.id) // the engine may count processes in another namespace
	}
	if err := p.course.Watch(ctx, ended, func() { p.kill(ctx) }); errors.Is(err, container.ErrUndead) {
		return sandbox.Result{}, container.Unavailable(fmt.Errorf("container %s is still running %v after SIGKILL; inspect it with docker ps", p.container, container.KillTimeout))
	} else if err != nil {
		return sandbox.Result{}, p.abortLostEngine(ctx, err)
	}
	drainErr := p.awaitStream(container.DrainTimeout)
	if err := ctx.Err(); err != nil {
		return sandbox.Result{}, err
	}
	return p.course.Result(func() bool { return p.killedForMemory(ctx, exitCode) }, drainErr, fmt.Sprintf("with exit code %d", exitCode))
}

// kill sends SIGKILL to PID 1, and the kernel then kills everything in the container. If
// the engine does not answer, kill does it without the engine. If the engine answers that
// the container is not running, the wait for its exit ends, too.
func (p *process) kill(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), killCallTimeout)
	defer cancel()
	_, err := p.r.engine.ContainerKill(ctx, p.container, client.ContainerKillOptions{Signal: "KILL"})
	if err != nil && (connectionLost(err) || ctx.Err() != nil) {
		p.stream.Close()
		container.Kill(p.id, container.KillTimeout)
	}
}

// abortLostEngine kills the container of a run whose connection to the engine broke, and returns the run's error. The command
// must not continue, because its result could not be observed.
func (p *process) abortLostEngine(ctx context.Context, err error) error {
	p.stream.Close() // this ends PID 1 if the engine still lives
	container.Kill(p.id, container.KillTimeout)
	p.r.mu.Lock()
	p.r.lost[p.run] = p.id
	p.r.mu.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return container.Unavailable(fmt.Errorf("the connection to the Docker engine broke while the command ran; retry the build when the engine is running again: %w", err))
}

// awaitStream waits for the end of the log, for at most `timeout`, and then closes the stream.
func (p *process) awaitStream(timeout time.Duration) error {
	if p.drained == nil {
		return nil
	}
	late := time.NewTimer(timeout)
	defer late.Stop()
	var err error
	select {
	case err = <-p.drained:
	case <-late.C:
		p.stream.Close()
		<-p.drained
		err = fmt.Errorf("the container stopped, but its log stream was still open %v later", timeout)
	}
	p.drained = nil
	return err
}
