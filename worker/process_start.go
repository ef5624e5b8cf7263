package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/client"
	"gavel/cas/inputcache"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
	"gavel/internal/base/uptimehistory"
	"gavel/internal/display"
	"gavel/internal/node/daemon"
	"gavel/internal/protocol/bidbatch"
	"gavel/internal/protocol/trialfarm"
	"gavel/internal/store/memcache"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/verify/keys"
	"gavel/worker/engine"
)

// Run runs a worker until ctx ends, and then returns nil. Running commands are then killed, and
// the next Run in the same directory starts them again. After c.Host.Leave, the worker finishes its
// builds within the grace time, and then Run returns. While no coordinator answers, Run waits. It
// returns an error if the configuration, the machine or the farm makes work impossible, or if
// another process starts with the worker's key.
// `in` replaces the network, the sandbox or other parts; its zero value replaces nothing.
func Run(ctx context.Context, c Config, in Surroundings) (err error) {
	c = c.withDefaults()
	if err := c.validate(); err != nil {
		return fmt.Errorf("checking the worker's configuration: %w", err)
	}
	if c.Misbehave != "" {
		return errors.New(`checking the worker's configuration: "misbehave" is set, but this worker program does not support it: remove the setting`)
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return fmt.Errorf("resolving the worker's directory: %w", err)
	}
	if err := dataformat.Check(dataformat.Worker(c.Dir)...); err != nil {
		return err
	}
	if in.Runner == nil {
		if err := c.CheckPrivate(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Join(c.Dir, "sandbox"), 0o755); err != nil {
		return fmt.Errorf("creating the worker's directory: %w", err)
	}
	var closers []func() error
	defer func() {
		for _, closeIt := range slices.Backward(closers) {
			err = errors.Join(err, closeIt())
		}
	}()
	lock, err := lockDir(c.Dir)
	if err != nil {
		return err
	}
	closers = append(closers, lock.Close)
	if err := dataformat.Mark(dataformat.Worker(c.Dir)...); err != nil {
		return err
	}
	_ = protecteddirs.HideFromGit(c.Dir) // a worker with a full disk must start, and the next start tries again
	file, log, err := c.log().Open(c.Host.Reopen)
	if err != nil {
		return err
	}
	closers = append(closers, file.Close)
	progress, counts := daemon.NewProgress(c.Host), newMetrics(&c)
	stop, err := counts.serve(&c, progress)
	if err != nil {
		return err
	}
	closers = append(closers, stop)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened := make(chan struct{})
	go func() {
		select {
		case <-c.Host.Leave: // there is nothing to drain yet
			cancel()
		case <-opened:
		}
	}()
	w, err := open(ctx, c, log, progress, counts, in, &closers)
	close(opened)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		log.Error("cannot work", "why", err)
		return err
	}
	ended := make(chan error, 1)
	go func() {
		ended <- w.attend(ctx)
		cancel()
	}()
	w.loop(ctx)
	if err := <-ended; err != nil {
		log.Error("cannot work", "why", err)
		return err
	}
	log.Info("stopped")
	return nil
}

// CheckPrivate returns an error if builds could read the worker's directory, its key, one of the other files, or
// its owner's home.
func (c *Config) CheckPrivate(others ...string) error {
	return engine.CheckPrivate(c.withDefaults().Sandbox, dataformat.Worker(c.Dir), append(others, c.KeyFile)...)
}

// open creates the parts of a worker. It starts the sandbox first, because the sandbox
// may fork this process, which is cheaper while the process is small.
func open(ctx context.Context, c Config, log *slog.Logger, progress *daemon.Progress, counts metrics, in Surroundings, closers *[]func() error) (*worker, error) {
	signer, err := keys.Load(ctx, c.KeyFile)
	if err != nil {
		return nil, err
	}
	runner := in.Runner
	if runner == nil {
		if runner, err = openRunner(ctx, c, signer.ID, log); err != nil {
			return nil, fmt.Errorf("starting the %s sandbox: %w", c.Sandbox, err)
		}
	}
	*closers = append(*closers, runner.Close)
	rs, err := openStateDB(filepath.Join(c.Dir, stateDBName))
	if err != nil {
		return nil, err
	}
	*closers, rs.synced = append(*closers, rs.Close), in.Synced
	ran := uptimehistory.Open(filepath.Join(c.Dir, uptimehistory.File), log)
	*closers = append(*closers, ran.Start())
	if err := errors.Join(forgetPromises(rs, time.Now().Add(-ran.Doubt(bidAge))), newEstimator(rs).prune()); err != nil {
		return nil, err
	}
	layout := inputcache.Options{UID: runner.Describe().InputUID, GID: runner.Describe().InputGID}
	volumes := engine.Volumes(ctx, runner, func(note string) { log.Info(note) })
	cache, err := inputcache.Open(filepath.Join(c.Dir, "cache"), inputcache.Config{TreeBytes: c.CacheBytes, BlobBytes: c.CacheBytes, Volumes: volumes})
	if err != nil {
		return nil, err
	}
	*closers = append(*closers, cache.Close)
	progress.Set(daemon.Waiting, "it waits for a coordinator that answers")
	stated := display.SandboxOf(runner.Describe(), c.Host.Version)
	contact := &daemon.Contact{Host: c.Host, Log: log}
	farm, err := dial(ctx, c, in, stated, signer, contact, progress)
	if err != nil {
		return nil, err
	}
	*closers = append(*closers, farm.Close)
	// If the farm or its store is unreachable, the worker waits instead of abandoning its assignments, which would
	// cost a fine. Waiting costs nothing, because farm time stops during an outage.
	outage := func(why error) { log.Warn("waits for the farm's store", "why", why) }
	store, err := client.New([]grpc.ClientConnInterface{farm.BlobConn()}, client.Options{Outage: outage})
	if err != nil {
		return nil, err
	}
	pushed := memcache.New()
	from := &content{Uploader: store, fetcher: pushed.Before(store), cache: cache, layout: layout}
	var images *imageFetcher
	if taker, ok := runner.(sandbox.ImageTaker); ok {
		imageBlobs, err := client.New([]grpc.ClientConnInterface{farm.BlobConn()}, client.Options{Instance: api.ImagesInstance, Outage: outage})
		if err != nil {
			return nil, err
		}
		images = &imageFetcher{find: farmImages(farm), store: imageBlobs, taker: taker, log: log}
	}
	w := &worker{
		config: c, key: signer.Public, runner: timedRunner{runner, counts}, images: images, inputs: cache, pushed: pushed, records: rs, log: log, wake: make(chan struct{}, 1),
		declaring: semaphore.NewWeighted(wholeSemaphore),
		sandbox:   stated, progress: progress, contact: contact, metrics: counts, attendance: attendance{ends: make(chan error, 1)},
	}
	_, _ = rand.Read(w.attendance.process[:]) // never fails
	w.trials.setRunner(runner)
	w.trials.try(ctx)
	closeToolbox, err := w.openToolbox(ctx, runner)
	*closers = append(*closers, closeToolbox)
	if err != nil {
		return nil, err
	}
	if w.caches, err = w.openWarm(); err != nil {
		return nil, err
	}
	if err := w.assemble(ctx, signer, from, farm, in.Replace); err != nil {
		return nil, err
	}
	w.direct = &answerer{farm: farm, executor: w.executor, content: *from, pushed: pushed}
	counts.watch(w, cache.Bytes)
	return w, nil
}

func openRunner(ctx context.Context, c Config, key build.ID, log *slog.Logger) (sandbox.Runner, error) {
	return engine.OpenRunner(ctx, engine.RunnerConfig{
		Kind: c.Sandbox, Runtime: c.Runtime, Dir: c.Dir, ImageBytes: c.ImageBytes, Owner: sandboxOwner(c.Dir, key, log),
		SpareContainer: c.keepsSpare(), DockerImages: strings.Join(c.DockerImages, " "),
	})
}

// commandKey adapts a signing key to api.Signer.
type commandKey struct{ *keys.Signer }

// PublicPKIX implements api.Signer.
func (k commandKey) PublicPKIX() []byte { return k.Public }

// assemble fetches the farm's Info, checks the pool, and sets up the remaining
// parts of the worker.
func (w *worker) assemble(ctx context.Context, signer *keys.Signer, from blobs, farm *api.Client, replace func(*Parts) error) error {
	c := &w.config
	info, err := farm.Info(ctx)
	if err != nil {
		return err
	}
	if err := checkPool(info, c); err != nil {
		return err
	}
	if err := w.readRoots(ctx); err != nil {
		return err
	}
	w.logStart()
	if w.kept, err = openKept(c.Dir, c.CacheBytes-c.answerBytes(), w.records, w.log); err != nil {
		return err
	}
	founders, err := foundersOf(info)
	if err != nil {
		return err
	}
	self, err := ownAccount(ctx, farm, w.log)
	if err != nil {
		return err
	}
	cluster := build.ID(info.Cluster)
	err = w.connect(cluster, w.records, from, farmClient{farm}, lodgerFor(ctx, cluster, founders, farm), &attester{
		farm: cluster, simulated: info.Simulated, signer: signer, log: w.log,
		self: &build.Worker{ID: self, Name: c.Name, Operator: c.Operator},
	}, replace)
	if err != nil {
		return err
	}
	w.measureRoom()
	return nil
}

// connect creates the worker's components, such as the bidder and the uploader, and links them to each other. If the
// callback `replace` is not nil, it may first swap the connection to the farm and the Executor.
func (w *worker) connect(farm build.ID, rs records, from blobs, to Farm, lodge lodger, a *attester, replace func(*Parts) error) error {
	c := &w.config
	w.farm, w.account = farm, a.self.ID
	id := a.self.ID
	beside := newNeighbours(c.Slots, *c.ExtraSeats)
	shared, err := newMemory(c.MemoryBytes, c.Slots)
	if err != nil {
		return err
	}
	beside.budget = shared
	copies := w.runner.Describe().CopiesInputs
	if copies && c.MemoryBytes == 0 {
		shared.allowCopies()
	}
	if copies {
		w.maxCopy = shared.maxCopy
	}
	own := &sandboxRunner{
		blobs: from, runner: timeExtendingRunner{w.runner, beside}, images: w.images, caches: w.caches, log: w.log, neighbours: beside, memory: shared, copies: copies,
		machineBytes: c.machineBytesFor,
		rowsAtOnce:   rowsAtOnce(c.Slots), otherBuilds: c.Slots - 1 + min(1, *c.ExtraSeats),
	}
	p := Parts{Simulated: a.simulated, Log: w.log, Blobs: from, Farm: to, Executor: own}
	if replace != nil {
		if err := replace(&p); err != nil {
			return err
		}
	}
	own.inlines = p.Executor == JobRunner(own)
	w.disk.Dir, w.disk.Spare = c.Dir, diskSpareBytes
	w.cluster = p.Farm
	w.uploader = &deliverer{cluster: p.Farm, disk: &w.disk, stateDB: rs, blobs: from, kept: w.kept, slots: newSlots(uploadsAtOnce), log: w.log}
	w.duties = newDuties(w.log, w.nudge)
	estimates := newEstimator(rs)
	w.bidder = &bidder{
		standing: standingAsks{batch: c.BatchAsk, rate: c.CoreSecondRate(), capacity: c.AskCapacity, slots: c.Slots},
		finished: (*escrow.Credits)(c.FinishedPrice),
		promises: c.PromiseSpeed,
		answers:  bidbatch.NewSender(p.Farm, w.rules),
		id:       id, farm: farm, cluster: p.Farm, stateDB: rs, kept: w.kept, estimates: estimates, price: c.pricer(), bidPrice: c.Bid, offers: w.offers, room: w.room, log: w.log,
		offered: func() []string { platforms, _ := w.offered(); return platforms },
		class:   func() string { return w.toolbox.current().class(w.rules()) },
	}
	w.executor = &executor{
		id: id, farm: farm, cluster: p.Farm, disk: &w.disk, freeRoom: w.freeForBuild, trials: &w.trials, slash: &w.slash, stateDB: rs, jobRunner: p.Executor, blobs: from, attester: a, classes: w, lodge: lodge,
		estimates: estimates, slots: newSlots(c.Slots), neighbours: beside, kept: w.kept, answers: newAnswers(c.answerBytes()), log: w.log,
		logs: newLogStore(filepath.Join(c.Dir, "logs"), p.Farm, w.log), metrics: w.metrics,
	}
	w.executor.idle = newIdleTime(beside.machine, w.executor.slots, c.Slots)
	return nil
}

// checkPool returns an error if the farm does not have the configured pool. It also refuses the weak sandbox "process",
// unless the farm is local and was created for that sandbox. The coordinators of such a farm serve only their owner.
func checkPool(info *gavelv1.InfoResponse, c *Config) error {
	var names []string
	name, remote := c.Pool, slices.ContainsFunc(c.Endpoints, func(address string) bool { return !farmtls.Loopback(address) })
	for _, p := range info.Pools {
		switch {
		case p.Name != name:
			names = append(names, p.Name)
		case c.Sandbox == trialfarm.Sandbox && (!trialfarm.Farm(info) || remote):
			return errors.New("the sandbox process is too weak for other people's builds, so it serves only a farm that gavel up has made for it on this machine. gavel doctor says how to get a full sandbox")
		default:
			return nil
		}
	}
	return fmt.Errorf("the farm has no pool %q; its pools are: %s", name, strings.Join(names, ", "))
}

func (w *worker) logStart() {
	c := &w.config
	platforms, _ := w.offered()
	w.log.Info("started", "name", c.Name, "operator", c.Operator, "pool", c.Pool, "machine", c.Machine, "class", w.class(),
		"sandbox", c.Sandbox, "platforms", len(platforms), "slots", c.Slots, "extra_seats", *c.ExtraSeats, "stake", escrow.Credits(c.Stake), "cache_bytes", c.CacheBytes)
	if rate := c.CoreSecondRate(); rate != nil {
		w.log.Info("its rate for a core-second in rate pools", "rate", *rate)
	}
	for _, note := range c.notes {
		w.log.Warn(note)
	}
	for _, note := range w.runner.Describe().Notes {
		w.log.Warn("sandbox: " + note)
	}
}
