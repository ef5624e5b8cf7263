package worker

import (
	"context"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/display"
	"gavel/internal/protocol/hostid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// takesBuilds is the status text of a registered worker.
const takesBuilds = "it takes builds"

// EventRegistered is the message that the worker logs after it has registered.
const EventRegistered = "registered"

// register registers the worker with its stake.
func (w *worker) register(ctx context.Context) error {
	platforms, offer := w.offered()
	c := &w.config
	if err := w.declaring.Acquire(ctx, wholeSemaphore); err != nil {
		return err
	}
	err := w.declarePresent(ctx)
	w.declaring.Release(wholeSemaphore)
	if err != nil {
		return err
	}
	if c.CoreSecondRate() != nil || c.MaxStake > 0 { // in a private pool there is no stake
		if err := w.limitRisk(ctx); err != nil {
			return err
		}
	}
	w.mu.Lock()
	w.told = offer
	w.mu.Unlock()
	w.showReady()
	w.log.Info(EventRegistered, "name", c.Name, "pool", c.Pool, "operator", c.Operator, "class", w.class(), "platforms", platforms)
	return nil
}

// offerNumbers returns the sequence number of the last platform offer that was sent to the farm, and that of the current
// offer.
func (w *worker) offerNumbers() (told, offer uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.told, w.offer
}

// hello tells the farm that the worker is online and which platforms it offers.
func (w *worker) hello(ctx context.Context) error {
	if err := w.disk.Hung(diskHungLimit); err != nil {
		return fmt.Errorf("%w for its disk to respond: %w", errWaits, err)
	}
	platforms, offer := w.offered()
	if err := w.update(ctx, platforms); err != nil {
		return fmt.Errorf("sending this worker's offer to the farm: %w", err)
	}
	w.mu.Lock()
	w.told = offer
	w.mu.Unlock()
	w.log.Info("said hello", "platforms", platforms)
	return nil
}

func (w *worker) offered() ([]string, uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.platforms, w.offer
}

// offers reports whether the worker can take a build of this platform now.
func (w *worker) offers(platform string) bool {
	platforms, _ := w.offered()
	as := build.Worker{Platforms: platforms}
	return as.Offers(platform) && w.health().sickness == build.Healthy
}

// readRoots asks the sandbox which root file systems it has, and offers them as platforms.
func (w *worker) readRoots(ctx context.Context) error {
	roots, err := w.runner.Roots(ctx)
	if err != nil {
		return fmt.Errorf("listing the sandbox's root file systems: %w", err)
	}
	roots = slices.Clone(roots)
	if w.images != nil {
		roots = append(roots, build.PlatformImages)
	}
	slices.Sort(roots)
	if len(roots) > build.MaxPlatforms {
		w.log.Warn("more roots than a worker can offer; the first are offered", "roots", len(roots), "offered", build.MaxPlatforms)
		roots = roots[:build.MaxPlatforms]
	}
	w.mu.Lock()
	w.roots = roots
	w.mu.Unlock()
	w.updateOffer()
	return nil
}

// updateOffer updates the list of platforms for which the worker accepts builds. Under old protocol rules, a worker
// cannot report that its disk or sandbox has failed. A worker with such a failure then offers no platform instead.
func (w *worker) updateOffer() {
	withdraws := !w.rules().Has(build.RuleHealth) && w.health().sickness != build.Healthy
	w.mu.Lock()
	defer w.mu.Unlock()
	platforms := w.roots
	if withdraws {
		platforms = nil
	}
	if w.offer == 0 || !slices.Equal(platforms, w.platforms) {
		w.platforms = platforms
		w.offer++
		w.nudge()
	}
}

func (w *worker) watchRoots(ctx context.Context) {
	for retry.Pause(ctx, rootsEvery) {
		w.measureRoom()
		if w.health().sickness == build.SickEngine {
			continue
		}
		if err := w.readRoots(ctx); err != nil && ctx.Err() == nil {
			w.log.Warn("roots are not refreshed", "why", err)
		}
	}
}

// A worker states its sandbox profiles in its registration, which each process sends before its first commitment.
// So the farm never judges a result by what an earlier program has stated.

// mustReportSandbox reports whether the farm's rules require the worker's sandbox profiles, size limits or rate, and
// this process has not sent the current ones.
func (w *worker) mustReportSandbox() bool {
	asked := w.rules().Has(build.RuleOneProfile)
	room := w.roomToState()
	given := display.SandboxUnder(w.rules(), w.sandbox).Profiles
	rate := w.rateToState()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stated = w.stated && asked // a recovery may take the farm back to older rules
	return asked && (!w.stated || w.statement.Room != room || w.statedRate != rate || !slices.Equal(w.statement.Profiles, given))
}

// logLeftOut logs a warning for each new reason why the farm gives this worker no work. It logs nothing until the farm
// has this process's sandbox profiles, because earlier reasons may be about a previous process.
func (w *worker) logLeftOut(a *gavelv1.Assignments) {
	own := display.SandboxUnder(build.Rules(a.Rules), w.sandbox)
	if !slices.Equal(a.Sandbox.GetProfiles(), display.ShowSandbox(own).GetProfiles()) {
		return
	}
	for _, why := range a.LeftOut {
		if !slices.Contains(w.leftOut, why) {
			w.log.Warn("this worker " + why)
		}
	}
	w.leftOut = a.LeftOut
}

// resultKey returns the key under which the results of an action are stored. It includes the sandbox profile, so that a
// result is never sold for another profile.
func resultKey(action build.ID, p build.Profile) build.ID {
	if p.Number == 0 {
		return action
	}
	return wire.NewHasher("kept-result").Fixed(action).Text(p.String()).Sum()
}

// nameHost tells the farm which machine the worker runs on, once the farm's rules support that
// command. Attestations can then say which workers share a machine.
func (w *worker) nameHost(ctx context.Context) error {
	if err := w.awaitRule(ctx, build.RuleHostsNamed); err != nil {
		return err
	}
	host, err := hostid.Read(w.farm)
	if err != nil { // the zero value clears the host that an earlier process reported
		w.log.Warn("the kernel's boot id cannot be read, so attestations cannot say whether this worker shares a machine", "why", err)
	}
	_, memory := w.config.machineSize()
	if _, err := w.cluster.Do(ctx, build.TypeHost, &build.NameHost{Host: host, MemoryBytes: uint64(memory)}); err != nil {
		return fmt.Errorf("reporting the worker's machine to the farm: %w", err)
	}
	w.hostNamed.Store(true)
	return nil
}
