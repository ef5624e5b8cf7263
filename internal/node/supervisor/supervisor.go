package supervisor

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/api/refusal"
	"gavel/internal/base/hostos"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/sandbox/timerslack"
)

// Supervisor runs the nodes of one directory as children of this process.
type Supervisor struct {
	Dir           farmdir.Dir
	Say           func(format string, args ...any)
	Manager       *daemon.Systemd
	lock          *os.File        // while it is held, nobody else can run `up` on dir
	nodesLock     *os.File        // shared with the nodes: held until the last of them is gone
	stdin         *os.File        // the nodes' standard input: they stop when it ends
	leash         *os.File        // its write end
	Restart       bool            // nodes that die are started again
	EndsWithNodes bool            // watch returns when the last node has ended
	Relays        bool            // Say gets what the nodes have to tell the user
	Restarted     func() error    // records the new process of such a node; may be nil
	Hangups       <-chan struct{} // one for each SIGHUP
	Nodes         []*Process
	Deaths        chan *Process // one message for each node
	stopOnce      sync.Once
}

// Spec says how to start a coordinator or a worker.
type Spec struct {
	farmdir.Node
	Dir, Config, Log string   // dir has the file output
	Flags            []string // these override config
	Direct           bool     // it uses no HTTP proxy
}

// Process is the child process of one coordinator or worker.
type Process struct {
	Spec
	command *exec.Cmd
	Ended   chan struct{} // closed once it has
	err     error         // how it ended; read after ended
	Ready   chan struct{} // closed once it does its part
	killed  atomic.Bool   // the demo has killed it on purpose
	began   time.Time
	pause   time.Duration // between the death of the process before it and its start
}

// sayMark begins a line for the user on a node's pipe. Other lines say how far the node has started.
const sayMark = "!"

const (
	// orphanTimeout is how long to wait for the nodes of an earlier, killed gavel up to stop.
	orphanTimeout = 20 * time.Second
	// stopTimeout is how long a node may take to stop before it is killed.
	stopTimeout = 5 * time.Second
	// drainTimeout is how long a machine's worker may take to end its builds. gavel down waits for a minute.
	drainTimeout = 50 * time.Second
	// slowStart is how long a node may take to be ready before the user is shown its log.
	slowStart = 15 * time.Second
)

// Lock ensures that only this process runs `up` on the farm, and waits until nodes of an
// earlier `up` have ended.
func (s *Supervisor) Lock() (err error) {
	s.lock, err = hostos.LockFile(filepath.Join(string(s.Dir), farmdir.LockName), 0o600, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return refusal.Because(fmt.Errorf("the farm in %s is up already: nothing was started. Use it with --farm %s, or stop it with `gavel down --farm %[2]s`", s.Dir, shellquote.Join(string(s.Dir))))
	}
	if err != nil {
		return refusal.Because(fmt.Errorf("locking the farm's directory: %w. Nothing was started", err))
	}
	s.nodesLock, err = hostos.LockFile(filepath.Join(string(s.Dir), farmdir.NodesLockName), 0o600, orphanTimeout)
	if errors.Is(err, hostos.ErrLocked) {
		return refusal.Because(fmt.Errorf("nodes of an earlier `gavel up` in %s are still running: nothing was started. Their pids are in %s; stop them and try again", s.Dir, s.Dir.File()))
	}
	if err != nil {
		return fmt.Errorf("locking the farm's nodes: %w", err)
	}
	return nil
}

// Unlock releases the locks that Lock took.
func (s *Supervisor) Unlock() {
	for _, lock := range []*os.File{s.nodesLock, s.lock} {
		if lock != nil {
			_ = lock.Close() // nothing was written to it
		}
	}
}

// Prepare must be called before the first node starts. There may be at most the given number of nodes.
func (s *Supervisor) Prepare(nodes int) (err error) {
	if s.stdin, s.leash, err = os.Pipe(); err != nil {
		return fmt.Errorf("starting the nodes: %w", err)
	}
	s.Deaths = make(chan *Process, nodes)
	return nil
}

// StartNode starts a node. It takes the place of an earlier process in the same directory.
func (s *Supervisor) StartNode(n Spec) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	output, err := os.OpenFile(filepath.Join(n.Dir, "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	defer output.Close()
	heard, tells, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	defer tells.Close()
	announced, err := announcePipe(tells)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	c := exec.Command(self, append([]string{n.Role, "--tethered", "--config", n.Config}, n.Flags...)...)
	c.Stdin, c.Stdout, c.Stderr = s.stdin, output, output
	c.ExtraFiles, c.Env = []*os.File{s.nodesLock, tells}, append(os.Environ(), announced)
	if n.Direct {
		c.Env = append(c.Env, "NO_PROXY=*")
	}
	// Each node has its own process group, so that a Ctrl-C reaches only `up`, which then
	// stops the nodes.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := timerslack.With(timerslack.Node, c.Start); err != nil {
		return errors.Join(fmt.Errorf("starting %s: %w", n.Name, err), heard.Close())
	}
	n.PID = c.Process.Pid
	p := &Process{Spec: n, command: c, Ended: make(chan struct{}), Ready: make(chan struct{}), began: time.Now()}
	go func() {
		defer heard.Close()
		for lines := bufio.NewScanner(heard); lines.Scan(); { // until it has ended
			switch sentence, forUser := strings.CutPrefix(lines.Text(), sayMark); {
			case forUser && s.Relays:
				s.Say("%s: %s", n.Name, sentence)
			case forUser, p.IsReady():
			case sentence == "":
				close(p.Ready)
			default:
				_ = s.Manager.Starting(n.Name + ": " + sentence) // the next line tries again
			}
		}
	}()
	if i := slices.IndexFunc(s.Nodes, func(old *Process) bool { return old.Dir == n.Dir }); i >= 0 {
		s.Nodes[i] = p
	} else {
		s.Nodes = append(s.Nodes, p)
	}
	go func() {
		p.err = c.Wait()
		close(p.Ended)
		s.Deaths <- p
	}()
	return nil
}

// How says how a node has ended.
func (p *Process) How() string {
	if p.err == nil {
		return "exit status 0"
	}
	return p.err.Error()
}

// LastWords returns the last lines that a node wrote.
func (p *Process) LastWords() string {
	for _, path := range []string{filepath.Join(p.Dir, "output"), p.Log} {
		raw, err := os.ReadFile(path)
		if raw = bytes.TrimSpace(raw); err == nil && len(raw) > 0 {
			lines := strings.Split(string(raw), "\n")
			return "  " + strings.Join(lines[max(0, len(lines)-5):], "\n  ")
		}
	}
	return "  (none)"
}

// Stop stops all node processes, kills those that take longer than stopTimeout, and unlocks the farm's directory.
func (s *Supervisor) Stop() {
	s.stopOnce.Do(func() {
		if s.leash != nil {
			_ = s.leash.Close() // so that workers do not drain: their builds go on at the next start
		}
		for _, p := range s.Nodes {
			_ = p.command.Process.Signal(syscall.SIGTERM) // it may have ended already
		}
		timeout := time.After(stopTimeout)
		for _, p := range s.Nodes {
			select {
			case <-p.Ended:
				continue
			case <-timeout:
				timeout = closedTime
			}
			_ = p.command.Process.Kill()
			<-p.Ended
		}
		if s.stdin != nil {
			_ = s.stdin.Close()
		}
		s.Unlock()
	})
}

// closedTime is a timer that has already fired.
var closedTime = func() <-chan time.Time {
	c := make(chan time.Time)
	close(c)
	return c
}()

// IsReady reports whether the node does its part.
func (p *Process) IsReady() bool {
	select {
	case <-p.Ready:
		return true
	default:
		return false
	}
}

// WhyEnded returns an error for the nodes that have failed.
func (s *Supervisor) WhyEnded() error {
	var failures []string
	for _, p := range s.Nodes {
		select {
		case <-p.Ended:
			if p.err != nil {
				failures = append(failures, fmt.Sprintf("%s has failed. Its log ends with:\n%s", p.Name, p.LastWords()))
			}
		default:
		}
	}
	if failures == nil {
		return nil
	}
	return errors.New(strings.Join(failures, "\n"))
}

// DrainWorker lets the worker end its builds and say goodbye while the coordinator still runs. The farm goes on without
// this machine, and would fine a worker that just falls silent.
func (s *Supervisor) DrainWorker() {
	for _, p := range s.Nodes {
		if p.Role == "worker" && p.command.Process.Signal(syscall.SIGTERM) == nil {
			s.Say("%s stops when its builds have ended, or when its grace time is over", p.Name)
			select {
			case <-p.Ended:
			case <-time.After(drainTimeout):
			}
		}
	}
}

// AwaitNode waits until a node does its part. It says once what a slow node is doing.
func (s *Supervisor) AwaitNode(ctx context.Context, p *Process) error {
	late := time.After(slowStart)
	for {
		select {
		case <-p.Ready:
			return nil
		case <-p.Ended:
			return fmt.Errorf("%s has ended (%s). Its log ends with:\n%s", p.Name, p.How(), p.LastWords())
		case <-late:
			s.Say("%s is not ready yet. Its log ends with:\n%s", p.Name, p.LastWords())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Kill ends a node as a crash would, and waits for that. Watch neither reports nor restarts it.
func (p *Process) Kill() error {
	p.killed.Store(true)
	if err := p.command.Process.Kill(); err != nil {
		return fmt.Errorf("killing %s: %w", p.Name, err)
	}
	<-p.Ended
	return nil
}
