package worker

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The farm records a result under the class that its worker has when the commitment arrives. The
// result's signed statement must name the same class, and caches take it for the tools that made the
// result. So a result gets its class when it is built, and is committed to only while the farm has
// that class. If the tools have changed since, the worker declares the result's class for the
// commitment, and the present one right afterwards.

// classes tells a workshop under which class it builds.
type classes interface {
	// beginBuild is called before a build, and the returned function after it. That returns the result's class.
	beginBuild() (class func() string)
	// asClass calls commit while the farm has a class for this worker. The error wraps errUnfit if
	// the farm refuses the class.
	asClass(ctx context.Context, class string, commit func() error) error
}

// rules returns the rules of the farm, as far as the worker has heard.
func (w *worker) rules() build.Rules { return build.Rules(w.latest.Load().GetRules()) }

// class returns the class for the tools that the worker has seen last.
func (w *worker) class() string { return w.toolbox.last.Load().class(w.rules()) }

// beginBuild implements classes. If the tools change during a build, it may have used old and new
// ones. Its result gets a stamp that no machine has, so that no cache serves it.
func (w *worker) beginBuild() func() string {
	t := w.toolbox.look()
	return func() string {
		if w.toolbox.look() != t {
			var stamp [8]byte
			_, _ = rand.Read(stamp[:]) // never fails
			t.stamp = hex.EncodeToString(stamp[:])
		}
		return t.class(w.rules())
	}
}

// asClass implements classes.
func (w *worker) asClass(ctx context.Context, class string, commit func() error) error {
	if class == "" { // an earlier release built the result, and its classes have no stamp
		class = w.toolbox.last.Load().fingerprint
	}
	w.declaring.RLock()
	if declared, _ := w.hasDeclared(); declared == class {
		defer w.declaring.RUnlock()
		return commit()
	}
	w.declaring.RUnlock()
	w.declaring.Lock()
	defer w.declaring.Unlock()
	defer w.nudge()
	if declared, _ := w.hasDeclared(); declared != class {
		if err := w.declare(ctx, class); refused(err) {
			return fmt.Errorf("%w: %w", errUnfit, err)
		} else if err != nil {
			return err
		}
	}
	return commit()
}

// hasDeclared returns the class that the farm has, or "" if that is unknown, and how often this
// process has declared one.
func (w *worker) hasDeclared() (class string, times uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.declared, w.declarations
}

// declare registers the worker with a class. For a worker that it knows, the farm leaves stake,
// assignments and draining as they are. w.declaring is held.
func (w *worker) declare(ctx context.Context, class string) error {
	platforms, _ := w.offered()
	c := &w.config
	m := &build.Register{
		Key: w.key, Name: c.Name, Pool: c.Pool, Operator: c.Operator, Machine: c.Machine, Class: class,
		Platforms: platforms, MinFee: escrow.Credits(c.MinFee), Slots: uint32(c.Slots), Stake: escrow.Credits(c.Stake),
	}
	_, err := w.cluster.Do(ctx, build.TypeRegister, m)
	if shortOfFunds(err) {
		err = w.registerWithout(ctx, m)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.declared, w.declarations, w.withdrawn = class, w.declarations+1, false
		return nil
	}
	if !refused(err) {
		w.declared = "" // the command may have been applied
	}
	return fmt.Errorf("registering in pool %q as %q of operator %q with a stake of %s credits: %w", c.Pool, c.Name, c.Operator, escrow.Credits(c.Stake), err)
}

// declarePresent declares the present class. If the pool does not admit it, the farm keeps a class
// that is no longer true. The worker then offers no platform, so that it gets no work.
// w.declaring is held.
func (w *worker) declarePresent(ctx context.Context) error {
	err := w.declare(ctx, w.class())
	if a := w.latest.Load(); refused(err) && a.Registered && !w.withdrawn {
		_, failed := w.cluster.Do(ctx, build.TypeUpdate, &build.Update{MinFee: escrow.Credits(w.config.MinFee), Draining: a.Draining})
		w.withdrawn = failed == nil
		w.mu.Lock()
		w.declared = "" // so that it registers and offers again, also if the old class returns
		w.mu.Unlock()
	}
	return err
}

// redeclare tells the farm that the class has changed.
func (w *worker) redeclare(ctx context.Context) error {
	w.declaring.Lock()
	defer w.declaring.Unlock()
	if declared, _ := w.hasDeclared(); declared == w.class() {
		return nil // a commitment has declared it meanwhile
	}
	if err := w.declarePresent(ctx); err != nil {
		return err
	}
	w.log.Info("declared its class again", "class", w.class())
	return nil
}
