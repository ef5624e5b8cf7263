package up

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/doctor"
	workercmd "gavel/cmd/gavel/worker"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/daemon"
	"gavel/internal/node/supervisor"
	"gavel/raftfsm/build"
	"gavel/worker"
)

const (
	// maxLineBytes limits a file with invitations. Two with the addresses of nine coordinators are far smaller.
	maxLineBytes = 64 << 10
)

// machine is one machine of a farm of several. Its directory is that of gavel cluster init or join, and that of gavel
// worker join lies in it. Either may be missing. Each step finds what an interrupted start has done, and goes on.
type machine struct {
	supervisor.Supervisor
	term    *cli.Terminal
	record  *machineRecord
	own     newfarm.Machine
	founded bool // by this start
	worker  workercmd.Supervised
	changed offer // what this start changes for a worker that has joined before
	asked   addressFlags
	// These are the invitations of --join. Each may be nil.
	asCoordinator, asWorker *invitation.Invitation
	arguments               []string // for each node
	metricsListen           string
	address                 string // of a coordinator, for the line "ready"
}

// upMachine founds or joins a farm if the flags ask for that, and runs this machine's nodes until it is told to stop.
func upMachine(ctx context.Context, c *cobra.Command, dir farmdir.Dir, s *newfarm.Settings, flags *machineFlags, restart bool) error {
	m := &machine{term: cli.NewTerminal(c)}
	m.Supervisor = supervisor.Supervisor{Dir: dir, Say: sayTo(c), Restart: restart, EndsWithNodes: true, Relays: true}
	m.Manager = daemon.TakeSystemd() // before a node inherits it
	ctx, m.Hangups = supervisor.Hangups(ctx, false)
	defer context.AfterFunc(ctx, func() { _ = m.Manager.Stopping() })()
	defer m.Stop()
	err := m.open(ctx, c, s, flags)
	if err == nil {
		err = m.run(ctx)
	}
	if ctx.Err() != nil {
		m.DrainWorker()
		return nil
	}
	return err
}

// open checks the flags and the machine, locks the directory, and gives it its coordinator.
func (m *machine) open(ctx context.Context, c *cobra.Command, s *newfarm.Settings, flags *machineFlags) error {
	use, err := m.readFlags(c, s, flags)
	if err != nil {
		return err
	}
	if use.newWorker { // before an invitation is used up
		if err := m.trySandbox(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(string(m.Dir), 0o755); err != nil {
		return cli.Refused(fmt.Errorf("creating the farm directory: %w. Nothing was started. Name another directory with --farm", err))
	}
	if err := m.Lock(); err != nil {
		return err
	}
	if err := m.settleAddress(ctx, flags.advertise); err != nil {
		return err
	}
	if err := m.saveOffer(); err != nil {
		return err
	}
	if err := m.record.write(m.Dir); err != nil { // first, because readRecord ignores it until a node exists
		return err
	}
	switch {
	case use.founds:
		err = m.found(ctx)
	case use.newCoordinator:
		err = cluster.Join(ctx, m.term, m.own, m.asCoordinator)
	case c.Flags().Changed("public-log"): // take has refused the flag on a machine without a coordinator
		err = m.own.SavePublicLog()
	}
	if err != nil {
		return errors.Join(err, m.forgetFlags())
	}
	if use.newCoordinator && use.newWorker {
		m.Say("this machine has a coordinator and a worker. A build that escapes from its sandbox here gets the whole farm")
	}
	return m.noteHost(ctx)
}

// forgetFlags removes the record if no node was made, so that the directory can still hold any farm.
func (m *machine) forgetFlags() error {
	if hasNodes(m.Dir) {
		return nil
	}
	return os.Remove(m.Dir.Node(recordName))
}

// readFlags fills m from the command line and the machine's record. It changes no file.
func (m *machine) readFlags(c *cobra.Command, s *newfarm.Settings, flags *machineFlags) (use flagUse, err error) {
	given := c.Flags().Changed
	switch {
	case given("machines") && given("join"):
		return use, cli.Usage("--machines founds a farm, and --join joins one: give only one of them")
	case exists(m.Dir.Settings()):
		return use, cli.Refused(fmt.Errorf("%s holds a trial farm, which cannot become part of a real one: nothing was done. Name a new directory with --farm", m.Dir))
	case given("join") && farmdir.Addresses(flags.join) == nil:
		err = m.readInvitations(flags.join)
	}
	if err := cmp.Or(err, newfarm.CheckFormat(m.Dir), dataformat.Check(dataformat.Worker(m.Dir.Node(workerName))...)); err != nil {
		return use, err
	}
	if m.arguments, err = nodeArguments(c.Flags(), s); err != nil {
		return use, err
	}
	m.metricsListen = s.MetricsListen
	if m.record, err = readRecord(m.Dir); err != nil {
		return use, err
	}
	if use.founds = given("machines") && !hasNodes(m.Dir); use.founds {
		m.record.Awaited = &farmSize{Machines: flags.count, Coordinators: 1, Private: s.Private}
		if given("coordinators") {
			m.record.Awaited.Coordinators = s.Coordinators
		}
		if err := m.record.Awaited.check(); err != nil {
			return use, err
		}
	}
	use.newCoordinator = use.founds || m.asCoordinator != nil && !exists(coordinatorConfig(m.Dir))
	use.hasCoordinator = use.newCoordinator || exists(coordinatorConfig(m.Dir))
	use.newWorker = (m.asWorker != nil || m.ownsWorker()) && !exists(workerConfig(m.Dir))
	use.maySell = m.asWorker != nil || exists(workerConfig(m.Dir))
	use.staked = m.record.Staked
	earlier := m.record.offer()
	earlierFlags := maps.Clone(m.record.Flags)
	if err := cmp.Or(flags.checkOffer(), m.record.take(c.Flags(), use)); err != nil {
		return use, err
	}
	m.worker = workercmd.Supervised{Dir: m.Dir.Node(workerName), Sandbox: m.record.Flags["sandbox"], BesideCoordinator: use.hasCoordinator}
	if err := m.takeOffer(earlier); err != nil {
		return use, err
	}
	m.takeAddressFlags(earlierFlags)
	if err := checkPrivate(m.Dir, m.worker.Sandbox); err != nil {
		return use, err
	}
	m.own = newfarm.Machine{
		Dir: m.Dir, Listen: cmp.Or(m.record.Flags["listen"], machineListen), Advertise: flags.advertise,
		TLSCertificate: s.TLSCertificate, TLSKey: s.TLSKey, Treasurer: s.Treasurer, WorkerTimeout: s.WorkerTimeout,
		PublicLog: s.PublicLog, Early: s.Early, Direct: s.Direct, Retain: s.Retain, RetainProofs: s.RetainProofs, Budget: s.Budget,
	}
	if keyless, given := m.record.Flags["keyless"]; given {
		m.own.Keyless = new(keyless == "true")
	}
	return use, nil
}

// ownsWorker reports whether this machine is the first of a new private farm, and so invites its own worker.
func (m *machine) ownsWorker() bool { return m.record.Awaited != nil && m.record.Awaited.Private }

// readInvitations reads the value of --join, and refuses it if the directory belongs to another farm.
func (m *machine) readInvitations(value string) (err error) {
	if exists(value) {
		raw, err := farmdir.ReadFile(value, maxLineBytes)
		if err != nil {
			return cli.Refused(fmt.Errorf("reading the invitation: %w", err))
		}
		value = string(raw)
	}
	if m.asCoordinator, m.asWorker, err = invitation.ParseLine(value); err != nil {
		return cli.Refused(fmt.Errorf("--join names no file, or %w", err))
	}
	farm := cmp.Or(m.asCoordinator, m.asWorker).Cluster
	g, noGenesis := coordinator.LoadGenesis(m.Dir.Genesis())
	w, noWorker := worker.ReadConfig(workerConfig(m.Dir))
	if noGenesis == nil && g.Digest() != farm || noWorker == nil && w.Cluster != hex.EncodeToString(farm[:]) {
		return cli.Refused(fmt.Errorf("%s belongs to another farm: nothing was done. Name another directory with --farm", m.Dir))
	}
	return nil
}

func (m *machine) trySandbox(ctx context.Context) error {
	if err := m.worker.Check(); err != nil {
		return err
	}
	v, err := doctor.Try(ctx, cmp.Or(userinput.Word(m.worker.Sandbox), worker.SandboxNative), os.TempDir(), false)
	if err != nil {
		return err
	}
	if v.Sandbox == "" {
		return noSandbox(v)
	}
	for _, line := range v.Lines {
		m.Say("%s", line)
	}
	return nil
}

func (m *machine) found(ctx context.Context) error {
	m.own.Name = newfarm.CoordinatorName(1)
	id, err := m.own.Found(ctx, m.record.Awaited.Private)
	if err == nil {
		m.founded = true
		m.Say("%s has founded farm %x", m.own.Name, id)
	}
	return err
}

// run starts the nodes, and returns when ctx ends or when no node is left.
func (m *machine) run(ctx context.Context) error {
	if err := m.Prepare(2); err != nil {
		return err
	}
	if err := m.startCoordinator(); err != nil {
		return err
	}
	m.sayOtherAddresses()
	ownHost := newfarm.HostOf(m.address) // empty without a coordinator
	others, err := m.expectOthers(ctx)
	if err != nil {
		return err
	}
	if others != nil {
		defer others.close()
	}
	if err := m.joinWorker(ctx, others); err != nil && len(m.Nodes) == 0 {
		return errors.Join(err, m.forgetFlags())
	} else if err != nil { // the other machines may need this coordinator
		m.term.Say("warning: this machine runs no worker, because %v", err)
	} else if err := m.startWorker(); err != nil {
		return err
	}
	if len(m.Nodes) == 0 {
		return cli.Refused(fmt.Errorf("the nodes in %s were removed from their farm: nothing was started. To join again, give --join a new invitation and --farm a new directory", m.Dir))
	}
	if err := m.Manager.Ready("this machine's nodes run"); err != nil { // the other machines may take any time
		m.Say("%v", err)
	}
	reporting, stop := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	first := slices.Clone(m.Nodes) // watch replaces nodes
	reporter.Go(func() { m.report(reporting, first, others) })
	reporter.Go(func() { cluster.LeaveOldRules(reporting, m.Dir, m.Say) })
	reporter.Go(func() { m.watchAddress(reporting, ownHost) })
	m.Watch(ctx)
	stop()
	reporter.Wait()
	return m.WhyEnded()
}

func (m *machine) startCoordinator() error {
	dir := m.Dir.Node(newfarm.MachineNode)
	if !exists(coordinatorConfig(m.Dir)) {
		return nil
	}
	c, err := coordinator.LoadConfig(coordinatorConfig(m.Dir))
	if err != nil {
		return cli.Refused(err)
	}
	if err := c.Superseded(); errors.Is(err, members.ErrOldCopy) {
		return cli.Refused(err) // the copy's worker must not start either, because it has the key of the one that moved
	} else if err != nil {
		m.Say("%v", err)
		return nil
	}
	if coordinator.Removed(dir) {
		m.Say("%s was removed from the farm, and is not started", c.Name)
		return nil
	}
	if g, err := coordinator.LoadGenesis(c.Genesis); err == nil && c.PublicLog && slices.ContainsFunc(g.Pools, isPrivate) { // the node reports an error
		m.Say(logIsPublic)
	}
	if c.Keyless && c.LocalKey != "" {
		m.Say(`%s. To end that, remove "keyless" and "local_key" from %s`, allUsersBuild, coordinatorConfig(m.Dir))
	}
	m.address = c.Addresses().API
	return m.StartNode(supervisor.Spec{
		Node: farmdir.Node{Name: c.Name, Role: "coordinator"}, Dir: dir, Config: coordinatorConfig(m.Dir),
		Log: cmp.Or(c.LogFile, filepath.Join(dir, "node.log")), Flags: m.arguments,
	})
}

func isPrivate(p build.Pool) bool { return p.Lane == build.LaneHouse }

// joinWorker lets the worker join if there is an invitation for it. A worker that has joined before joins again,
// because the farm may have forgotten it.
func (m *machine) joinWorker(ctx context.Context, others *newcomers) (err error) {
	joined := exists(workerConfig(m.Dir))
	v := m.asWorker
	if v == nil && m.ownsWorker() && others != nil && !joined {
		if v, err = others.inviteWorker(ctx); err != nil {
			return err
		}
	}
	if v == nil || workercmd.Removed(m.worker.Dir) {
		return nil
	}
	if err := m.worker.Join(ctx, m.term, v); !joined || err == nil {
		return err
	} else if ctx.Err() == nil {
		m.term.Say("warning: the worker starts as it has joined before, because the invitation does not work now: %v", err)
	}
	return ctx.Err()
}

func (m *machine) startWorker() error {
	if !exists(workerConfig(m.Dir)) {
		return nil
	}
	c, err := worker.ReadConfig(workerConfig(m.Dir))
	if err != nil {
		return cli.Refused(err)
	}
	if workercmd.Removed(m.worker.Dir) {
		m.Say(staysRemoved, c.Name, m.worker.Dir)
		return nil
	}
	var flags []string
	if len(m.Nodes) > 0 {
		flags = metricsBeside(m.metricsListen)
	}
	return m.StartNode(supervisor.Spec{
		Node: farmdir.Node{Name: c.Name, Role: "worker"}, Dir: m.worker.Dir, Config: workerConfig(m.Dir),
		Log: cmp.Or(c.LogFile, filepath.Join(m.worker.Dir, "worker.log")), Flags: slices.Concat(m.arguments, flags), Direct: m.worker.BesideCoordinator,
	})
}

// report prints the line "ready". On the first machine of a new farm it does so when the farm can build.
func (m *machine) report(ctx context.Context, nodes []*supervisor.Process, others *newcomers) {
	for _, p := range nodes {
		if m.AwaitNode(ctx, p) != nil && ctx.Err() != nil { // watch reports a node that has ended
			return
		}
	}
	if c, err := worker.ReadConfig(workerConfig(m.Dir)); err == nil && nodes[0].Role == "worker" && len(c.Endpoints) > 0 {
		m.address = c.Endpoints[0] // only now, because the machine may have followed its farm meanwhile
	}
	ready := sync.OnceFunc(func() { m.term.Print("ready %s", m.address) })
	if others == nil {
		if slices.ContainsFunc(nodes, (*supervisor.Process).IsReady) {
			ready()
			m.guideSeller(ctx)
		}
		return
	}
	if err := others.await(ctx, ready); err != nil {
		if ctx.Err() == nil {
			m.term.Say("warning: gavel up no longer follows who joins, because %v. gavel cluster invite prints a line for a machine", err)
		}
		return
	}
	m.record.Awaited = nil
	if err := m.record.write(m.Dir); err != nil {
		m.Say("%v", err)
	}
}
