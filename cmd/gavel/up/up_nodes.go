package up

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/doctor"
	workercmd "gavel/cmd/gavel/worker"
	"gavel/coordinator"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/internal/node/diskbudget"
	"gavel/internal/node/supervisor"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// upFarm is a farm whose nodes are children of this process.
type upFarm struct {
	supervisor.Supervisor
	settings *newfarm.Settings
	made     bool           // the farm existed before this start
	verdict  doctor.Verdict // on the workers' sandbox
	gone     atomic.Int32   // workers that were removed, or that ended while it was starting
	lost     atomic.Int32   // coordinators that ended while it was starting
	pool     *gavelv1.Pool  // with which the farm was made, when it was ready
	rules    build.Rules    // at that time
	held     bool           // at that time the keys waited for the admin's confirmation, so the pool counted no workers
}

// openFarm makes the farm in dir, or prepares the existing one. It starts no node.
func openFarm(ctx context.Context, dir farmdir.Dir, want *newfarm.Settings, given func(flag string) bool, say func(format string, args ...any)) (_ *upFarm, err error) {
	if err := newfarm.CheckFormat(dir); err != nil {
		return nil, err
	}
	if there, err := newfarm.ReadSettings(dir); err == nil && there == nil {
		if err := want.Validate(); err != nil { // before anything is made
			return nil, err
		}
	}
	if err := os.MkdirAll(string(dir), 0o755); err != nil {
		return nil, cli.Refused(fmt.Errorf("creating the farm directory: %w. Nothing was started. Name another directory with --farm", err))
	}
	f := &upFarm{Supervisor: supervisor.Supervisor{Dir: dir, Say: say}}
	f.Restarted = f.writeFarmFile
	defer func() {
		if err != nil {
			f.Unlock()
		}
	}()
	if err := f.Lock(); err != nil {
		return nil, err
	}
	if f.settings, err = newfarm.ReadSettings(dir); err != nil {
		return nil, err
	}
	f.made = f.settings != nil
	if f.made {
		err = f.settings.Resume(dir, want, given)
	} else {
		f.settings = want
		want.NewBudget()
		err = newfarm.CheckNew(dir)
	}
	if err == nil {
		err = f.settings.ChoosePorts()
	}
	if err != nil {
		return nil, err
	}
	if err := f.settings.CheckPorts(newfarm.PortTimeout); err != nil {
		return nil, err
	}
	for i := 1; i <= f.settings.Coordinators; i++ { // the files below need room
		diskbudget.Reserve(dir.Node(newfarm.CoordinatorName(i))).Release()
	}
	if err := f.trySandbox(ctx, given("sandbox")); err != nil {
		return nil, err
	}
	if err := checkPrivate(dir, f.settings.Sandbox); err != nil {
		return nil, err
	}
	if err := dataformat.Mark(string(dir)); err != nil { // each node marks its own directories
		return nil, err
	}
	if f.settings.Everywhere() {
		say("the farm listens on all addresses of this machine. Its nodes use %s, and farm.json names it to clients", f.settings.Host)
	}
	if !f.made {
		if n := f.settings.Coordinators; n%2 == 0 {
			say("an odd number of coordinators is better. A farm needs more than half of them, so with %d it survives the loss of as many as with %d, which is %d", n, n-1, n/2-1)
		}
		if err := newfarm.CreateFarm(dir, f.settings); err != nil {
			return nil, err
		}
	}
	return f, errors.Join(farmdir.WriteJSON(dir.Settings(), f.settings), newfarm.WriteConfigs(dir, f.settings), f.makeDirsPrivate(), protecteddirs.HideFromGit(string(dir)))
}

// makeDirsPrivate denies other users of the machine access to the keys, the blobs, the nodes' directories and the
// attestations, which contain commands with their environment. Other users can read the rest, to use the farm with
// their own keys.
func (f *upFarm) makeDirsPrivate() error {
	rooms := []string{f.Dir.Keys(), f.Dir.Store(), filepath.Join(string(f.Dir), "attestations")}
	for i := 1; i <= f.settings.Coordinators; i++ {
		rooms = append(rooms, f.Dir.Node(newfarm.CoordinatorName(i)))
	}
	for i := 1; i <= f.settings.Workers; i++ {
		rooms = append(rooms, f.Dir.Node(newfarm.WorkerName(i)))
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

func (f *upFarm) endpoints() []string { return f.settings.Endpoints() }

// staysRemoved is the message about a worker that is not started. Its arguments are the worker's name and directory.
const staysRemoved = "%[1]s was removed, and is not started. To have it back, delete the file %[2]s/removed, start it, and run gavel worker drain %[1]s --undo"

// start starts all nodes and writes farm.json.
func (f *upFarm) start() error {
	if err := f.Prepare(f.settings.Coordinators + f.settings.Workers); err != nil {
		return err
	}
	for i, endpoint := range f.endpoints() {
		if coordinator.Removed(f.Dir.Node(newfarm.CoordinatorName(i + 1))) {
			continue
		}
		if err := f.StartNode(f.specOf(farmdir.Node{Name: newfarm.CoordinatorName(i + 1), Role: "coordinator", Address: endpoint})); err != nil {
			return err
		}
	}
	for i := 1; i <= f.settings.Workers; i++ {
		if dir := f.Dir.Node(newfarm.WorkerName(i)); workercmd.Removed(dir) {
			f.Say(staysRemoved, newfarm.WorkerName(i), dir)
			f.gone.Add(1)
			continue
		}
		if err := f.StartNode(f.specOf(farmdir.Node{Name: newfarm.WorkerName(i), Role: "worker"})); err != nil {
			return err
		}
	}
	return f.writeFarmFile()
}

func (f *upFarm) specOf(n farmdir.Node) supervisor.Spec {
	dir := f.Dir.Node(n.Name)
	return supervisor.Spec{Node: n, Dir: dir, Config: filepath.Join(dir, newfarm.ConfigName(n.Name)), Log: filepath.Join(dir, "log"), Direct: n.Role == "worker"}
}

func (f *upFarm) writeFarmFile() error {
	nodes := make([]farmdir.Node, len(f.Nodes))
	for i, n := range f.Nodes {
		nodes[i] = n.Node
	}
	return newfarm.WriteFarmFile(f.Dir, f.settings, nodes)
}

// waitReady returns once key generation is done and every worker is registered.
func (f *upFarm) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var looking sync.WaitGroup
	var left []*supervisor.Process // for watch
	defer func() {
		cancel(nil)
		looking.Wait()
		for _, p := range left {
			f.Deaths <- p // has room for all
		}
	}()
	looking.Go(func() {
		for {
			select {
			case p := <-f.Deaths:
				if ctx.Err() != nil {
					left = append(left, p)
					return
				}
				if !f.canStartWithout(p) {
					cancel(fmt.Errorf("%s ended while the farm was starting (%s). The farm's earlier data is safe in %s. The node's log ends with:\n%s", p.Name, p.How(), f.Dir, p.LastWords()))
					return
				}
				f.Say("%s ended (%s): the farm starts without it. The end of its log:\n%s", p.Name, p.How(), p.LastWords())
				if f.Restart {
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

// workersTimeout limits how long the farm waits for workers that do not register: one whose
// key was revoked never does.
const workersTimeout = 15 * time.Second

// awaitWorkers waits until every worker process has registered since it started, for at most workersTimeout. A
// restarted farm counts its old workers as present at once, so without this wait the first build would go to the few
// that have really started.
func (f *upFarm) awaitWorkers(ctx context.Context) error {
	late := time.After(workersTimeout)
	for _, p := range f.Nodes {
		if p.Role != "worker" {
			continue
		}
		select {
		case <-p.Ready:
		case <-p.Ended:
		case <-late:
			f.Say("warning: %s takes no builds yet. gavel worker list shows each worker's state, and its log ends with:\n%s", p.Name, p.LastWords())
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
func (f *upFarm) canStartWithout(p *supervisor.Process) bool {
	if p.Role == "coordinator" {
		return coordinator.Removed(f.Dir.Node(p.Name)) || f.made && 2*int(f.lost.Add(1)) < f.settings.Coordinators
	}
	return f.made && p.Role == "worker" && int(f.gone.Add(1)) < f.settings.Workers
}

func (f *upFarm) pollReady(ctx context.Context) error {
	key, err := keys.Load(ctx, f.Dir.Key(farmdir.KeyRequester))
	if err != nil {
		return err
	}
	o := api.Options{Endpoints: f.endpoints(), Signer: logins.Signer{Signer: key}}
	if err := f.Dir.Trust(&o); err != nil {
		return err
	}
	f.Dir.Follow(&o, nil)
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
	if err := poll(ctx, func() bool {
		f.held = keysHeld(ctx, farm)
		return f.held && f.readPool(ctx, farm) || !f.held && f.isReady(ctx, farm)
	}); err != nil {
		return err
	}
	if f.held { // the workers wait too
		f.Say("the farm was restored, and only the admin's key works. Read the list of gavel account admit, and then let the other keys in: gavel account admit --confirm --farm %s --key ADMIN-KEY", shellquote.Join(string(f.Dir)))
		return nil
	}
	if err := f.awaitWorkers(ctx); err != nil {
		return err
	}
	return poll(ctx, func() bool { return f.readPool(ctx, farm) })
}

// keysHeld reports whether the farm waits for its admin to confirm the keys after a restore.
func keysHeld(ctx context.Context, farm gavelv1.FarmClient) bool {
	self, err := farm.Self(ctx, &gavelv1.SelfRequest{})
	return err == nil && self.Admission == raftfsm.AdmissionHeld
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

// renewRules runs cluster.LeaveOldRules while the farm runs, and waits for it for at most workersTimeout. The caller must call stop.
func (f *upFarm) renewRules(ctx context.Context) (stop func()) {
	if buildterms.OldRulesRefusal(f.rules) == "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	switched := make(chan bool, 1)
	go func() {
		defer close(switched)
		switched <- cluster.LeaveOldRules(ctx, f.Dir, f.Say)
	}()
	select {
	case yes := <-switched:
		if yes {
			f.rules = build.NewestRules
		}
	case <-time.After(workersTimeout):
	}
	return func() {
		cancel()
		<-switched
	}
}

// allIn reports whether every running worker is present in the farm's initial pool. Workers that take no new work count
// too. Pools that the admin created later are ignored.
func (f *upFarm) allIn(workers []*gavelv1.Worker) bool {
	in := 0
	for _, w := range workers {
		if w.Pool == newfarm.PoolName && !w.Absent {
			in++
		}
	}
	return in >= f.settings.Workers-int(f.gone.Load())
}

// firstPool returns the pool with which the farm was made.
func firstPool(pools []*gavelv1.Pool) *gavelv1.Pool {
	for _, p := range pools {
		if p.Name == newfarm.PoolName {
			return p
		}
	}
	return &gavelv1.Pool{}
}
