package local

import (
	"bufio"
	"bytes"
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

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/hostos"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/sandbox/timerslack"
)

// supervisor runs the nodes of one directory as children of this process.
type supervisor struct {
	dir           farmdir.Dir
	say           func(format string, args ...any)
	manager       *daemon.Systemd
	lock          *os.File        // while it is held, nobody else can run `up` on dir
	nodesLock     *os.File        // shared with the nodes: held until the last of them is gone
	stdin         *os.File        // the nodes' standard input: they stop when it ends
	leash         *os.File        // its write end
	again         bool            // nodes that die are started again
	endsWithNodes bool            // watch returns when the last node has ended
	restarted     func() error    // records the new process of such a node; may be nil
	hangups       <-chan struct{} // one for each SIGHUP
	nodes         []*nodeProcess
	deaths        chan *nodeProcess // one message for each node
	stopOnce      sync.Once
}

// nodeSpec says how to start a coordinator or a worker.
type nodeSpec struct {
	farmdir.Node
	dir, config, log string   // dir has the file output
	flags            []string // these override config
	direct           bool     // it uses no HTTP proxy
}

// nodeProcess is the child process of one coordinator or worker.
type nodeProcess struct {
	nodeSpec
	command *exec.Cmd
	ended   chan struct{} // closed once it has
	err     error         // how it ended; read after ended
	ready   chan struct{} // closed once it does its part
	killed  atomic.Bool   // the demo has killed it on purpose
	began   time.Time
	pause   time.Duration // between the death of the process before it and its start
}

const (
	// orphanTimeout is how long to wait for the nodes of an earlier, killed gavel up to stop.
	orphanTimeout = 20 * time.Second
	// stopTimeout is how long a node may take to stop before it is killed.
	stopTimeout = 5 * time.Second
)

// takeLocks ensures that only this process runs `up` on the farm, and waits until nodes of an
// earlier `up` have ended.
func (s *supervisor) takeLocks() (err error) {
	s.lock, err = hostos.LockFile(filepath.Join(string(s.dir), farmdir.LockName), 0o600, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return cli.Refused(fmt.Errorf("the farm in %s is up already: nothing was started. Use it with --farm %s, or stop it with `gavel down --farm %[2]s`", s.dir, shellquote.Join(string(s.dir))))
	}
	if err != nil {
		return cli.Refused(fmt.Errorf("locking the farm's directory: %w. Nothing was started", err))
	}
	s.nodesLock, err = hostos.LockFile(filepath.Join(string(s.dir), farmdir.NodesLockName), 0o600, orphanTimeout)
	if errors.Is(err, hostos.ErrLocked) {
		return cli.Refused(fmt.Errorf("nodes of an earlier `gavel up` in %s are still running: nothing was started. Their pids are in %s; stop them and try again", s.dir, s.dir.File()))
	}
	if err != nil {
		return fmt.Errorf("locking the farm's nodes: %w", err)
	}
	return nil
}

func (s *supervisor) unlock() {
	for _, lock := range []*os.File{s.nodesLock, s.lock} {
		if lock != nil {
			_ = lock.Close() // nothing was written to it
		}
	}
}

// prepare must be called before the first node starts. There may be at most the given number of nodes.
func (s *supervisor) prepare(nodes int) (err error) {
	if s.stdin, s.leash, err = os.Pipe(); err != nil {
		return fmt.Errorf("starting the nodes: %w", err)
	}
	s.deaths = make(chan *nodeProcess, nodes)
	return nil
}

// startNode starts a node. It takes the place of an earlier process in the same directory.
func (s *supervisor) startNode(n nodeSpec) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	output, err := os.OpenFile(filepath.Join(n.dir, "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	defer output.Close()
	heard, tells, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	defer tells.Close()
	announced, err := cli.AnnouncePipe(tells)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	c := exec.Command(self, append([]string{n.Role, "--tethered", "--config", n.config}, n.flags...)...)
	c.Stdin, c.Stdout, c.Stderr = s.stdin, output, output
	c.ExtraFiles, c.Env = []*os.File{s.nodesLock, tells}, append(os.Environ(), announced)
	if n.direct {
		c.Env = append(c.Env, "NO_PROXY=*")
	}
	// Each node has its own process group, so that a Ctrl-C reaches only `up`, which then
	// stops the nodes.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := timerslack.With(timerslack.Node, c.Start); err != nil {
		return errors.Join(fmt.Errorf("starting %s: %w", n.Name, err), heard.Close())
	}
	n.PID = c.Process.Pid
	p := &nodeProcess{nodeSpec: n, command: c, ended: make(chan struct{}), ready: make(chan struct{}), began: time.Now()}
	go func() {
		defer heard.Close()
		for lines := bufio.NewScanner(heard); lines.Scan(); { // until it has ended
			if lines.Text() == "" {
				close(p.ready)
				return
			}
			_ = s.manager.Starting(n.Name + ": " + lines.Text()) // the next line tries again
		}
	}()
	if i := slices.IndexFunc(s.nodes, func(old *nodeProcess) bool { return old.dir == n.dir }); i >= 0 {
		s.nodes[i] = p
	} else {
		s.nodes = append(s.nodes, p)
	}
	go func() {
		p.err = c.Wait()
		close(p.ended)
		s.deaths <- p
	}()
	return nil
}

func (p *nodeProcess) how() string {
	if p.err == nil {
		return "exit status 0"
	}
	return p.err.Error()
}

// lastWords returns the last lines that a node wrote.
func (p *nodeProcess) lastWords() string {
	for _, path := range []string{filepath.Join(p.dir, "output"), p.log} {
		raw, err := os.ReadFile(path)
		if raw = bytes.TrimSpace(raw); err == nil && len(raw) > 0 {
			lines := strings.Split(string(raw), "\n")
			return "  " + strings.Join(lines[max(0, len(lines)-5):], "\n  ")
		}
	}
	return "  (none)"
}

// stop stops all node processes, kills those that take longer than stopTimeout, and unlocks the farm's directory.
func (s *supervisor) stop() {
	s.stopOnce.Do(func() {
		if s.leash != nil {
			_ = s.leash.Close() // so that workers do not drain: their builds go on at the next start
		}
		for _, p := range s.nodes {
			_ = p.command.Process.Signal(syscall.SIGTERM) // it may have ended already
		}
		timeout := time.After(stopTimeout)
		for _, p := range s.nodes {
			select {
			case <-p.ended:
				continue
			case <-timeout:
				timeout = closedTime
			}
			_ = p.command.Process.Kill()
			<-p.ended
		}
		if s.stdin != nil {
			_ = s.stdin.Close()
		}
		s.unlock()
	})
}

// closedTime is a timer that has already fired.
var closedTime = func() <-chan time.Time {
	c := make(chan time.Time)
	close(c)
	return c
}()
