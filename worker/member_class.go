package worker

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"gavel/api"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The farm records a result under the class that the worker has when the commitment arrives. The
// result's signed statement must name the same class, and caches use the class to identify the tools
// that made the result. So the worker determines a result's class at build time, and commits only
// while the farm has that class on record. If the tools have changed since, the worker declares the
// old class, commits, and then declares the current class again.

// classes provides the class (the fingerprint of the machine and its tools) that is recorded with each build.
type classes interface {
	// beginBuild is called before a build. Call the returned function after the build. It returns the result's class, the
	// string that identifies the tools with which the result was built.
	beginBuild() (class func() string)
	// asClass calls `commit` while the farm has the given class on record for this worker. A class is the string that
	// identifies a worker's installed tools. The error wraps errUnfit if the farm refuses the class.
	asClass(ctx context.Context, class string, commit func() error) error
}

// rules returns the farm's rules as the worker last received them.
func (w *worker) rules() build.Rules { return build.Rules(w.latest.Load().GetRules()) }

// class returns the string that identifies the machine's tools to the farm, as the worker last saw them.
func (w *worker) class() string { return w.toolbox.last.Load().class(w.rules()) }

// beginBuild is called before a build, and the returned function after it. That function returns the result's class,
// the string that identifies the tools with which it was built.
//
// If the tools changed during the build, the build may have used both old and new ones. The class then gets a random
// suffix that no machine has, so that no cache serves the result. The rest of the class describes the new tools, so
// that the farm does not judge the result as a product of the old ones.
func (w *worker) beginBuild() func() string {
	t := w.toolbox.current()
	return func() string {
		if now := w.toolbox.current(); now != t {
			t.fingerprint = now.fingerprint
			var stamp [8]byte
			_, _ = rand.Read(stamp[:]) // never fails
			t.stamp = hex.EncodeToString(stamp[:])
		}
		return t.class(w.rules())
	}
}

// asClass calls `commit` while the farm has the given class on record for this worker. A class is the string that
// identifies a worker's installed tools. If the farm has another class on record, asClass first registers the worker
// again. The error wraps errUnfit if the farm refuses the class.
func (w *worker) asClass(ctx context.Context, class string, commit func() error) error {
	if class == "" { // an earlier release stored this result; in that release, the class was just the tools' fingerprint
		class = w.toolbox.last.Load().fingerprint
	}
	if err := w.declaring.Acquire(ctx, 1); err != nil {
		return err
	}
	if declared, _ := w.declaredClass(); declared == class {
		defer w.declaring.Release(1)
		return commit()
	}
	w.declaring.Release(1)
	if err := w.declaring.Acquire(ctx, wholeSemaphore); err != nil {
		return err
	}
	defer w.declaring.Release(wholeSemaphore)
	defer w.nudge()
	if declared, _ := w.declaredClass(); declared != class {
		if err := w.declare(ctx, class); refused(err) {
			return fmt.Errorf("%w: %w", errUnfit, err)
		} else if err != nil {
			return err
		}
	}
	return commit()
}

// declaredClass returns the worker's class as the farm has it on record, or "" if that is unknown. The class is the
// string that identifies the worker's installed tools. The result `times` is how often this process has registered a
// class.
func (w *worker) declaredClass() (class string, times uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.declared, w.declarations
}

// declare registers the worker with the given class, the string that identifies its installed tools. If the worker is
// registered already, its stake and assignments stay, and so does its choice to take no new builds. The caller holds
// w.declaring.
func (w *worker) declare(ctx context.Context, class string) error {
	platforms, _ := w.offered()
	c := &w.config
	m := &build.Register{
		Key: w.key, Name: c.Name, Pool: c.Pool, Operator: c.Operator, Machine: c.Machine, Class: class,
		Platforms: platforms, MinFee: escrow.Credits(c.MinFee), Slots: uint32(c.Slots), Stake: escrow.Credits(c.Stake),
	}
	states := w.rules().Has(build.RuleOneProfile)
	if states {
		m.Sandbox = display.SandboxUnder(w.rules(), w.sandbox)
		m.Sandbox.Room = w.roomToState()
		m.Rate = w.rateToState()
	}
	_, err := w.cluster.Do(ctx, build.TypeRegister, m)
	if shortOfFunds(err) {
		err = w.registerWithoutStake(ctx, m)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.declared, w.declarations, w.withdrawn, w.stated = class, w.declarations+1, false, states
		w.statement = m.Sandbox
		w.statedRate = m.Rate
		return nil
	}
	if !refused(err) {
		w.declared = "" // the farm may have applied the command despite the error, so the class on record is unknown
	}
	if r, ok := errors.AsType[*api.RefusedError](err); ok && r.Code == build.CodeNotAllowed && !w.latest.Load().GetRegistered() {
		err = w.addRecoveryHint(err)
	}
	return fmt.Errorf("registering in pool %q as worker %q (operator %q, stake %s credits): %w", c.Pool, c.Name, c.Operator, escrow.Credits(c.Stake), err)
}

// declarePresent tells the farm the worker's current class, the string that identifies its installed tools. If the pool
// does not admit the new class, the farm keeps the outdated one. The worker then withdraws all platforms that it has
// offered, so that it gets no work. The caller holds w.declaring.
func (w *worker) declarePresent(ctx context.Context) error {
	err := w.declare(ctx, w.class())
	if a := w.latest.Load(); refused(err) && a.Registered && !w.withdrawn {
		w.withdrawn = w.update(ctx, nil) == nil
		w.mu.Lock()
		w.declared = "" // forces a new registration and offer, even if the old class returns
		w.mu.Unlock()
	}
	return err
}

// redeclare registers the worker again if the farm's record of it is outdated. That is so if the worker's class, the
// string that identifies its installed tools, has changed. It is also so if the farm needs the worker's current sandbox
// profiles and size limits.
func (w *worker) redeclare(ctx context.Context) error {
	if err := w.declaring.Acquire(ctx, wholeSemaphore); err != nil {
		return err
	}
	defer w.declaring.Release(wholeSemaphore)
	if declared, _ := w.declaredClass(); declared == w.class() && !w.mustReportSandbox() {
		return nil // asClass has declared the class meanwhile
	}
	if err := w.declarePresent(ctx); err != nil {
		return err
	}
	w.log.Info("declared its class again", "class", w.class())
	return nil
}
