package local

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	"golang.org/x/sys/unix"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/client/farmdir"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/founding"
	"gavel/cmd/gavel/internal/doctor"
	"gavel/coordinator"
	"gavel/daemon/systemd"
	"gavel/internal/base/format"
	"gavel/internal/base/retry"
	"gavel/internal/node/budget"
	"gavel/raftfsm/build"
	"gavel/sandbox/slack"
	"gavel/verify/keys"
)

// upFarm is a farm whose nodes are children of this process.
type upFarm struct {
	dir       farmdir.Dir
	settings  *founding.Settings
	made      bool           // the farm existed before this start
	verdict   doctor.Verdict // on the workers' sandbox
	gone      atomic.Int32   // workers that ended while it was starting
	lost      atomic.Int32   // coordinators that ended while it was starting
	say       func(format string, args ...any)
	manager   *systemd.Manager
	lock      *os.File        // while it is held, nobody else can run `up` on dir
	nodesLock *os.File        // shared with the nodes: held until the last of them is gone
	stdin     *os.File        // the nodes' standard input: they stop when it ends
	leash     *os.File        // its write end
	again     bool            // nodes that die are started again
	pool      *gavelv1.Pool   // with which the farm was made, when it was ready
	rules     build.Rules     // at that time
	hangups   <-chan struct{} // one for each SIGHUP
	nodes     []*nodeProcess
	deaths    chan *nodeProcess // one message for each node
	stopOnce  sync.Once
}

// nodeProcess is the child process of one coordinator or worker.
type nodeProcess struct {
	farmdir.Node
	command *exec.Cmd
	ended   chan struct{} // closed once it has
	err     error         // how it ended; read after ended
	ready   chan struct{} // closed once it does its part
	killed  atomic.Bool   // the demo has killed it on purpose
	began   time.Time
	pause   time.Duration // between the death of the process before it and its start
}

const (
	// orphanPatience is how long to wait for the nodes of an earlier, killed gavel up to stop.
	orphanPatience = 20 * time.Second
	// stopPatience is how long a node may take to stop before it is killed.
	stopPatience = 5 * time.Second
)

// openFarm makes the farm in dir, or prepares the existing one. It starts no node.
func openFarm(ctx context.Context, dir farmdir.Dir, want *founding.Settings, given func(flag string) bool, say func(format string, args ...any)) (_ *upFarm, err error) {
	if err := founding.CheckFormat(dir); err != nil {
		return nil, err
	}
	if there, err := founding.ReadSettings(dir); err == nil && there == nil {
		if err := want.Validate(); err != nil { // before anything is made
			return nil, err
		}
	}
	if err := os.MkdirAll(string(dir), 0o755); err != nil {
		return nil, cli.Refused(fmt.Errorf("creating the farm directory: %w. Nothing was started. Name another directory with --farm", err))
	}
	f := &upFarm{dir: dir, say: say}
	defer func() {
		if err != nil {
			f.unlock()
		}
	}()
	if err := f.takeLocks(); err != nil {
		return nil, err
	}
	if f.settings, err = founding.ReadSettings(dir); err != nil {
		return nil, err
	}
	f.made = f.settings != nil
	if f.made {
		err = f.settings.Resume(dir, want, given)
	} else {
		f.settings = want
		want.NewBudget()
		err = founding.CheckNew(dir)
	}
	if err == nil {
		err = f.settings.ChoosePorts()
	}
	if err != nil {
		return nil, err
	}
	if err := f.settings.CheckPorts(founding.PortPatience); err != nil {
		return nil, err
	}
	for i := 1; i <= f.settings.Coordinators; i++ { // the files below need room
		budget.Reserve(dir.Node(founding.CoordinatorName(i))).Release()
	}
	if err := f.trySandbox(ctx, given("sandbox")); err != nil {
		return nil, err
	}
	if err := format.Mark(string(dir)); err != nil { // each node marks its own directories
		return nil, err
	}
	if f.settings.Everywhere() {
		say("the farm listens on all addresses of this machine. Its nodes use %s, and farm.json names it to clients", f.settings.Host)
	}
	if !f.made {
		if n := f.settings.Coordinators; n%2 == 0 {
			say("an odd number of coordinators is better. A farm needs more than half of them, so with %d it survives the loss of as many as with %d, which is %d", n, n-1, n/2-1)
		}
		if err := founding.CreateFarm(dir, f.settings); err != nil {
			return nil, err
		}
	}
	return f, errors.Join(farmdir.WriteJSON(dir.Settings(), f.settings), founding.WriteConfigs(dir, f.settings), f.makeDirsPrivate())
}

// makeDirsPrivate denies other users of the machine access to the keys, the blobs, the nodes' directories and the
// attestations, which contain commands with their environment. Other users can read the rest, to use the farm with
// their own keys.
func (f *upFarm) makeDirsPrivate() error {
	rooms := []string{f.dir.Keys(), f.dir.Store(), filepath.Join(string(f.dir), "attestations")}
	for i := 1; i <= f.settings.Coordinators; i++ {
		rooms = append(rooms, f.dir.Node(founding.CoordinatorName(i)))
	}
	for i := 1; i <= f.settings.Workers; i++ {
		rooms = append(rooms, f.dir.Node(founding.WorkerName(i)))
	}
	for _, room := range rooms {
		err := os.MkdirAll(room, 0o700)
		if err == nil {
			err = os.Chmod(room, 0o700)
		}
		if err != nil && !errors.Is(err, fs.ErrPermission) { // only its owner can close a directory of another user
			return fmt.Errorf("making the farm's directories private: %w", err)
		}
	}
	return nil
}

// takeLocks ensures that only this process runs `up` on the farm, and waits until nodes of an
// earlier `up` have ended.
func (f *upFarm) takeLocks() (err error) {
	if f.lock, err = os.OpenFile(filepath.Join(string(f.dir), farmdir.LockName), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return cli.Refused(fmt.Errorf("locking the farm's directory: %w. Nothing was started", err))
	}
	if err := unix.Flock(int(f.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return cli.Refused(fmt.Errorf("the farm in %s is up already: nothing was started. Use it with --farm %s, or stop it with `gavel down --farm %[2]s`", f.dir, shellquote.Join(string(f.dir))))
	}
	if f.nodesLock, err = os.OpenFile(filepath.Join(string(f.dir), farmdir.NodesLockName), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return fmt.Errorf("locking the farm's nodes: %w", err)
	}
	for deadline := time.Now().Add(orphanPatience); ; time.Sleep(50 * time.Millisecond) {
		if unix.Flock(int(f.nodesLock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return cli.Refused(fmt.Errorf("nodes of an earlier `gavel up` in %s are still running: nothing was started. Their pids are in %s; stop them and try again", f.dir, f.dir.File()))
		}
	}
}

func (f *upFarm) unlock() {
	for _, lock := range []*os.File{f.nodesLock, f.lock} {
		if lock != nil {
			_ = lock.Close() // nothing was written to it
		}
	}
}

func (f *upFarm) endpoints() []string { return f.settings.Endpoints() }

// start starts all nodes and writes farm.json.
func (f *upFarm) start() error {
	var err error
	if f.stdin, f.leash, err = os.Pipe(); err != nil {
		return fmt.Errorf("starting the nodes: %w", err)
	}
	f.deaths = make(chan *nodeProcess, f.settings.Coordinators+f.settings.Workers)
	for i, endpoint := range f.endpoints() {
		if coordinator.Removed(f.dir.Node(founding.CoordinatorName(i + 1))) {
			continue
		}
		if err := f.startNode(farmdir.Node{Name: founding.CoordinatorName(i + 1), Role: "coordinator", Address: endpoint}); err != nil {
			return err
		}
	}
	for i := 1; i <= f.settings.Workers; i++ {
		if err := f.startNode(farmdir.Node{Name: founding.WorkerName(i), Role: "worker"}); err != nil {
			return err
		}
	}
	return f.writeFarmFile()
}

// startNode starts a node. It takes the place of an earlier process of the same name.
func (f *upFarm) startNode(n farmdir.Node) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	dir := f.dir.Node(n.Name)
	output, err := os.OpenFile(filepath.Join(dir, "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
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
	c := exec.Command(self, n.Role, "--tethered", "--config", filepath.Join(dir, founding.ConfigName(n.Name)))
	c.Stdin, c.Stdout, c.Stderr = f.stdin, output, output
	c.ExtraFiles, c.Env = []*os.File{f.nodesLock, tells}, append(os.Environ(), announced)
	if n.Role == "worker" { // it calls only this farm's coordinators
		c.Env = append(c.Env, "NO_PROXY=*")
	}
	// Each node has its own process group, so that a Ctrl-C reaches only `up`, which then
	// stops the nodes.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := slack.With(slack.Node, c.Start); err != nil {
		return errors.Join(fmt.Errorf("starting %s: %w", n.Name, err), heard.Close())
	}
	n.PID = c.Process.Pid
	p := &nodeProcess{Node: n, command: c, ended: make(chan struct{}), ready: make(chan struct{}), began: time.Now()}
	go func() {
		defer heard.Close()
		for lines := bufio.NewScanner(heard); lines.Scan(); { // until it has ended
			if lines.Text() == "" {
				close(p.ready)
				return
			}
			_ = f.manager.Starting(n.Name + ": " + lines.Text()) // the next line tries again
		}
	}()
	if i := slices.IndexFunc(f.nodes, func(old *nodeProcess) bool { return old.Name == n.Name }); i >= 0 {
		f.nodes[i] = p
	} else {
		f.nodes = append(f.nodes, p)
	}
	go func() {
		p.err = c.Wait()
		close(p.ended)
		f.deaths <- p
	}()
	return nil
}

func (f *upFarm) writeFarmFile() error {
	nodes := make([]farmdir.Node, len(f.nodes))
	for i, n := range f.nodes {
		nodes[i] = n.Node
	}
	return founding.WriteFarmFile(f.dir, f.settings, nodes)
}

// waitReady returns once key generation is done and every worker is registered.
func (f *upFarm) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var looking sync.WaitGroup
	var left []*nodeProcess // for watch
	defer func() {
		cancel(nil)
		looking.Wait()
		for _, p := range left {
			f.deaths <- p // has room for all
		}
	}()
	looking.Go(func() {
		for {
			select {
			case p := <-f.deaths:
				if ctx.Err() != nil {
					left = append(left, p)
					return
				}
				if !f.canStartWithout(p) {
					cancel(fmt.Errorf("%s ended while the farm was starting (%s). The farm's earlier data is safe in %s. The node's log ends with:\n%s", p.Name, p.how(), f.dir, f.lastWords(p)))
					return
				}
				f.say("%s ended (%s): the farm starts without it. The end of its log:\n%s", p.Name, p.how(), f.lastWords(p))
				if f.again {
					left = append(left, p)
				}
			case <-ctx.Done():
				return
			}
		}
	})
	err := f.pollReady(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// workersPatience limits how long the farm waits for workers that do not register: one whose
// key was revoked never does.
const workersPatience = 15 * time.Second

// awaitWorkers waits until every worker process has registered since it started, for at most workersPatience. A
// restarted farm counts its old workers as present at once, so without this wait the first build would go to the few
// that have really started.
func (f *upFarm) awaitWorkers(ctx context.Context) error {
	late := time.After(workersPatience)
	for _, p := range f.nodes {
		if p.Role != "worker" {
			continue
		}
		select {
		case <-p.ready:
		case <-p.ended:
		case <-late:
			f.say("warning: %s takes no builds yet. gavel worker list shows each worker's state, and its log ends with:\n%s", p.Name, f.lastWords(p))
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// canStartWithout reports whether the farm can start although the node p has ended. An existing farm can lose a worker,
// because a worker with a revoked key needs the running farm to get a new key. It can also lose a minority of its
// coordinators, for example after a disk failure.
func (f *upFarm) canStartWithout(p *nodeProcess) bool {
	if p.Role == "coordinator" {
		return coordinator.Removed(f.dir.Node(p.Name)) || f.made && 2*int(f.lost.Add(1)) < f.settings.Coordinators
	}
	return f.made && p.Role == "worker" && int(f.gone.Add(1)) < f.settings.Workers
}

func (f *upFarm) pollReady(ctx context.Context) error {
	key, err := keys.Load(ctx, f.dir.Key(farmdir.KeyRequester))
	if err != nil {
		return err
	}
	o := api.Options{Endpoints: f.endpoints(), Secure: f.settings.Secure, Signer: client.Signer{Signer: key}}
	if err := f.dir.Trust(&o); err != nil {
		return err
	}
	f.dir.Follow(&o, nil)
	var c *api.Client
	for c == nil {
		if c, err = api.Dial(ctx, o); err != nil && !errors.Is(err, api.ErrNoCluster) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
	defer c.Close()
	return f.awaitFarm(ctx, c.Farm())
}

// awaitFarm waits until the farm accepts builds and its workers have registered.
//
// It reads the pool's number of workers once more at the end. Just after a restart that number is outdated: a worker
// that was stopping before the restart takes no work until it has registered again.
func (f *upFarm) awaitFarm(ctx context.Context, farm gavelv1.FarmClient) error {
	if err := poll(ctx, func() bool { return f.isReady(ctx, farm) }); err != nil {
		return err
	}
	if err := f.awaitWorkers(ctx); err != nil {
		return err
	}
	return poll(ctx, func() bool { return f.readPool(ctx, farm) })
}

func poll(ctx context.Context, done func() bool) error {
	for !done() {
		if !retry.Pause(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// isReady reports whether the farm takes builds and has all workers. It asks for the pool after the workers, so that
// the pool's count includes the last of them.
func (f *upFarm) isReady(ctx context.Context, farm gavelv1.FarmClient) bool {
	workers, err := farm.Workers(ctx, &gavelv1.WorkersRequest{})
	return err == nil && f.allIn(workers.Workers) && f.readPool(ctx, farm)
}

// readPool reports whether the farm takes builds. If so, it stores the farm's pool and rules.
func (f *upFarm) readPool(ctx context.Context, farm gavelv1.FarmClient) bool {
	info, err := farm.Info(ctx, &gavelv1.InfoRequest{})
	if err != nil || !info.Ready {
		return false
	}
	f.pool, f.rules = firstPool(info.Pools), build.Rules(info.Rules)
	return true
}

// allIn reports whether every running worker is present in the farm's initial pool. Workers that take no new work count
// too. Pools that the admin created later are ignored.
func (f *upFarm) allIn(workers []*gavelv1.Worker) bool {
	in := 0
	for _, w := range workers {
		if w.Pool == founding.PoolName && !w.Absent {
			in++
		}
	}
	return in >= f.settings.Workers-int(f.gone.Load())
}

// firstPool returns the pool with which the farm was made.
func firstPool(pools []*gavelv1.Pool) *gavelv1.Pool {
	for _, p := range pools {
		if p.Name == founding.PoolName {
			return p
		}
	}
	return &gavelv1.Pool{}
}

func (p *nodeProcess) how() string {
	if p.err == nil {
		return "exit status 0"
	}
	return p.err.Error()
}

// lastWords returns the last lines that a node wrote.
func (f *upFarm) lastWords(p *nodeProcess) string {
	for _, name := range []string{"output", "log"} {
		raw, err := os.ReadFile(filepath.Join(f.dir.Node(p.Name), name))
		if raw = bytes.TrimSpace(raw); err == nil && len(raw) > 0 {
			lines := strings.Split(string(raw), "\n")
			return "  " + strings.Join(lines[max(0, len(lines)-5):], "\n  ")
		}
	}
	return "  (none)"
}

// stop stops all node processes, kills those that take longer than stopPatience, and unlocks the farm's directory.
func (f *upFarm) stop() {
	f.stopOnce.Do(func() {
		if f.leash != nil {
			_ = f.leash.Close() // so that workers do not drain: their builds go on at the next start
		}
		for _, p := range f.nodes {
			_ = p.command.Process.Signal(syscall.SIGTERM) // it may have ended already
		}
		patience := time.After(stopPatience)
		for _, p := range f.nodes {
			select {
			case <-p.ended:
				continue
			case <-patience:
				patience = closedTime
			}
			_ = p.command.Process.Kill()
			<-p.ended
		}
		if f.stdin != nil {
			_ = f.stdin.Close()
		}
		f.unlock()
	})
}

// closedTime is a timer that has already fired.
var closedTime = func() <-chan time.Time {
	c := make(chan time.Time)
	close(c)
	return c
}()
