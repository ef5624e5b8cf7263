package worker

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/inputcache"
	"gavel/internal/base/retry"
	"gavel/internal/node/daemon"
	"gavel/internal/node/diskprobe"
	"gavel/internal/store/memcache"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/worker/warmdirs"
)

// worker carries out the farm's requests.
type worker struct {
	config   Config
	key      []byte // PKIX DER
	toolbox  *toolbox
	farm     build.ID // the cluster's id
	account  build.ID // stays when the key is replaced
	cluster  Farm
	runner   sandbox.Runner
	sandbox  build.Sandbox   // what this process states
	caches   *warmdirs.Store // nil if builds are always cold
	images   *imageFetcher   // nil if the runner does not accept images
	bidder   *bidder
	executor *executor
	direct   *answerer // nil if the farm is not reached through an api.Client
	uploader uploader
	kept     *keptResults
	inputs   *inputcache.Cache // nil in tests
	pushed   *memcache.Blobs   // the inputs that came with assignments and direct calls
	records  records
	duties   *duties
	log      *slog.Logger
	progress *daemon.Progress
	contact  *daemon.Contact // nil in tests
	metrics  metrics
	disk     diskprobe.Probe
	trials   selfTest
	showing  sync.Mutex // held by showReady, so that an older health cannot replace a newer one

	deferred   deferrals // used only by loop
	leftOut    []string  // the farm's reasons that were logged last; used only by loop
	resting    bool      // a rest was logged last, and not its end; used only by loop
	attendance attendance
	slash      slashStop
	recovery   [96]byte // the group key of the farm's newest recovery; used only by follow

	wake   chan struct{}                       // signals that loop has work to do
	latest atomic.Pointer[gavelv1.Assignments] // the newest list of duties, by farm time

	measured atomic.Pointer[build.Room] // see measureRoom
	maxCopy  int64                      // see memory.maxCopy; 0 unless the sandbox copies the inputs of every build

	connected atomic.Bool // the stream of duties from the farm is open
	unlimited atomic.Bool // the farm's rules did not support max_stake
	hostNamed atomic.Bool // this process has told the farm which machine it runs on

	// declaring keeps the farm's record of the worker's tools (its class) from changing during a commitment. Each
	// commitment takes one unit, and registering a class takes wholeSemaphore. Both last as long as an outage of the
	// farm, so a wait must end with its context.
	declaring *semaphore.Weighted
	withdrawn bool // the farm refused the class, so the worker withdrew its platforms; guarded by declaring

	mu           sync.Mutex
	roots        []string // the platforms that the sandbox has, sorted
	platforms    []string // platforms offered now, sorted
	offer        uint64   // the offer's version number; incremented whenever platforms changes
	told         uint64   // the last offer number sent to the farm; 0 before this process has registered
	declared     string   // the class that the farm has on record; "" if unknown
	stated       bool     // the farm has this process's sandbox profiles
	stakeState   stakeState
	statement    build.Sandbox  // what this process has last stated
	statedRate   escrow.Credits // likewise
	declarations uint64         // how many times this process has declared a class
}

// nudge wakes the worker's main loop, so that it checks for work.
func (w *worker) nudge() { retry.Wake(w.wake) }

// loop carries out the farm's requests until ctx ends. It then waits for all running
// tasks to end.
func (w *worker) loop(ctx context.Context) {
	if err := w.executor.logs.resume(); err != nil {
		w.log.Warn("the rest of earlier logs is lost", "why", err)
	}
	defer w.executor.logs.close() // runs after all builds have ended
	var background sync.WaitGroup
	background.Go(func() { w.follow(ctx) })
	background.Go(func() { w.watchRoots(ctx) })
	background.Go(func() { w.watchHealth(ctx) })
	background.Go(func() { w.toolbox.watch(ctx) })
	background.Go(func() { w.toolbox.walk(ctx) })
	background.Go(func() { w.housekeep(ctx) })
	due := time.NewTimer(0)
	defer due.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-w.wake:
		case <-due.C:
		}
		due.Stop()
		if a := w.latest.Load(); a != nil && ctx.Err() == nil {
			if next := w.duties.follow(ctx, w.dutiesFrom(a)); next > 0 {
				due.Reset(next)
			}
		}
	}
	w.duties.wait()
	background.Wait()
	w.saveEstimates()
}

func (w *worker) saveEstimates() {
	if err := w.executor.estimates.save(); err != nil {
		w.log.Warn("durations are not remembered", "why", err)
	}
}

// follow receives the farm's lists of duties, and reconnects when the stream ends.
func (w *worker) follow(ctx context.Context) {
	for ctx.Err() == nil {
		for a, err := range w.cluster.Work(ctx) {
			if err != nil {
				if ctx.Err() == nil && !w.contact.Lost() {
					w.log.Warn("cannot get this worker's assignments from the farm", "why", err)
				}
				break
			}
			w.connected.Store(true)
			w.showReady()
			w.updateStake(a.Standing, a.Draining)
			w.handleSlashes(a)
			w.pushed.Add(a.Inputs...)
			w.storeDuties(a)
		}
		w.connected.Store(false)
		if ctx.Err() == nil {
			w.progress.Set(daemon.Waiting, "it has lost its connection to the farm, and tries again")
		}
		retry.Pause(ctx, feedPause)
	}
}

// storeDuties stores a new list of duties from the farm. It ignores a list that is older than the current one, because a
// lagging coordinator may not know of recent assignments yet.
func (w *worker) storeDuties(a *gavelv1.Assignments) {
	if have := w.latest.Load(); !w.recovered() && have != nil && a.FarmMillis < have.FarmMillis {
		w.log.Info("old assignments passed over", "farm_ms", a.FarmMillis, "have_ms", have.FarmMillis)
		return
	}
	w.latest.Store(a)
	w.nudge()
}

// dutiesFrom turns the farm's list of requests into duties. It logs and ignores malformed entries.
func (w *worker) dutiesFrom(a *gavelv1.Assignments) []duty {
	var ds []duty
	w.logLeftOut(a)
	w.logRest(a.Standing.GetRest())
	w.updateOffer() // it depends on the farm's rules
	// The worker registers once in each process, because its class, slots or fee may have changed since the
	// last start.
	if told, offer := w.offerNumbers(); !a.Registered || told == 0 {
		ds = append(ds, duty{key: dutyKey{kind: dutyRegister}, run: w.register})
	} else if declared, times := w.declaredClass(); w.mustReportSandbox() || declared != w.class() {
		key := dutyKey{kind: dutyClass} // each change is a new duty, which need not wait for repeatAfter
		binary.BigEndian.PutUint64(key.id[:], times)
		ds = append(ds, duty{key: key, run: w.redeclare})
	} else if a.Absent || told != offer {
		key := dutyKey{kind: dutyHello} // a changed offer is a new duty
		binary.BigEndian.PutUint64(key.id[:], offer)
		ds = append(ds, duty{key: key, run: w.hello})
	}
	if a.Registered && !a.Draining && w.owesStake(a) {
		ds = append(ds, duty{key: dutyKey{kind: dutyStake}, run: w.deposit})
	}
	if a.Registered && !w.hostNamed.Load() {
		ds = append(ds, duty{key: dutyKey{kind: dutyHost}, run: w.nameHost})
	}
	if w.unlimited.Load() {
		ds = append(ds, duty{key: dutyKey{kind: dutyLimit}, run: w.limitLater})
	}
	if a.Direct && w.direct != nil {
		ds = append(ds, duty{key: dutyKey{kind: dutyDirect}, run: w.direct.run})
	}
	ds = w.askedHealth(ds, a)
	ds = w.askedDrain(ds, a)
	ds = w.askedRest(ds, a)
	ds = w.askedRefill(ds)
	ds = w.askedAttendance(ds, a)
	ds = w.askedAssignments(ds, a)
	ds = w.askedBids(ds, a)
	ds = w.askedAsks(ds, a)
	ds = w.askedUploads(ds, a)
	return w.askedLogs(ds, a)
}

func (w *worker) askedAssignments(ds []duty, a *gavelv1.Assignments) []duty {
	w.deferred = w.deferred.follow(a.Leases)
	w.executor.neighbours.share(!slices.ContainsFunc(a.Leases, func(l *gavelv1.Lease) bool { return !build.Rules(l.Rules).Has(build.RuleSeatsBeside) }))
	for _, m := range a.Leases {
		l, err := assignmentOf(m, a.FarmMillis)
		if err != nil {
			w.log.Error("ill-formed assignment", "why", err)
			continue
		}
		l.due = w.deferred[l.id].due
		ds = append(ds, duty{key: dutyKey{dutyAssignment, l.id}, run: func(ctx context.Context) error { return w.executor.serve(ctx, l) }})
	}
	return ds
}

func (w *worker) askedBids(ds []duty, a *gavelv1.Assignments) []duty {
	taken := max(len(a.Leases), w.duties.busy(dutyAssignment)) - len(w.deferred)
	for _, m := range a.Auctions {
		c, err := callOf(m, a.FarmMillis, escrow.Credits(a.Stake), taken, w.config.Slots)
		if err != nil {
			w.log.Error("ill-formed auction", "why", err)
			continue
		}
		c.declines = w.declines()
		if !m.Committed {
			ds = append(ds, duty{key: dutyKey{dutyBid, c.auction}, once: true, run: func(ctx context.Context) error { return w.bidder.bid(ctx, c) }})
		}
	}
	for _, raw := range a.Reveals {
		var id build.ID
		if err := idOf(raw, &id); err != nil {
			w.log.Error("ill-formed auction to open", "why", err)
			continue
		}
		ds = append(ds, duty{key: dutyKey{dutyReveal, id}, run: func(ctx context.Context) error { return w.bidder.reveal(ctx, id) }})
	}
	return ds
}

// declines returns the reason why the worker currently bids in no auction, or "" if it may bid.
func (w *worker) declines() string {
	switch {
	case w.attendance.leaving.Load():
		return "the worker is leaving"
	case w.slash.now().Stopped:
		return "the worker has stopped after a slash"
	}
	return ""
}

// askedUploads adds the upload duties. Evidence uploads, which only help to explain why results differ, wait
// until all other uploads are done.
func (w *worker) askedUploads(ds []duty, a *gavelv1.Assignments) []duty {
	var evidence []duty
	delivering := w.duties.busy(dutyDeliver) > 0
	for _, m := range a.Uploads {
		u, err := uploadOf(m)
		if err != nil {
			w.log.Error("ill-formed upload", "why", err)
			continue
		}
		d := duty{key: dutyKey{dutyDeliver, u.assignment}, run: func(ctx context.Context) error { return w.uploader.Upload(ctx, u) }}
		if u.evidence {
			d.key.kind, d.once = dutyEvidence, true
			evidence = append(evidence, d)
			continue
		}
		ds = append(ds, d)
		delivering = delivering || !w.duties.hasSucceeded(d.key)
	}
	if delivering {
		evidence = slices.DeleteFunc(evidence, func(d duty) bool { return !w.duties.hasSucceeded(d.key) })
	}
	return append(ds, evidence...)
}

// housekeep deletes outputs and logs that nobody can ask for any more: regularly, and when the kept results exceed their limit.
func (w *worker) housekeep(ctx context.Context) {
	regularly := time.NewTicker(housekeepEvery)
	defer regularly.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-regularly.C:
			w.saveEstimates()
		case <-w.kept.full:
		}
		now, a := time.Now(), w.latest.Load() // in this order; see keptResults.tidy
		if a == nil {
			continue
		}
		w.executor.answers.tidy(now)
		asked, busy := listedIDs(a)
		if err := w.kept.tidy(now, asked, busy); err != nil {
			w.log.Warn("housekeeping failed", "why", err)
		}
		if err := w.executor.logs.tidy(time.Now(), asked); err != nil {
			w.log.Warn("housekeeping of logs failed", "why", err)
		}
	}
}

// listedIDs returns the assignments and builds in the farm's list. The farm has asked for their
// results, or may still ask.
func listedIDs(a *gavelv1.Assignments) (assignments, builds map[build.ID]bool) {
	assignments, builds = make(map[build.ID]bool), make(map[build.ID]bool)
	add := func(to map[build.ID]bool, raw []byte) {
		var id build.ID
		if idOf(raw, &id) == nil {
			to[id] = true
		}
	}
	for _, l := range a.Leases {
		add(assignments, l.Lease)
	}
	for _, u := range a.Uploads {
		add(assignments, u.Lease)
	}
	for _, l := range a.Logs {
		add(assignments, l.Lease)
	}
	for _, raw := range a.Awarded {
		add(builds, raw)
	}
	return assignments, builds
}
