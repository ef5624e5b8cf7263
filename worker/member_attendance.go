package worker

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/node/daemon"
	"gavel/raftfsm/build"
)

const (
	// defaultGraceSeconds leaves time to say goodbye to the farm before Kubernetes kills the pod,
	// which happens after 30 s.
	defaultGraceSeconds = 25
	maxGraceSeconds     = 24 * 3600
	// farewellTimeout is how long an idle worker waits at exit for a connection to the farm, and for the farm to
	// acknowledge its goodbye. slowTimeout is how long the worker waits for a connected farm to acknowledge the drain.
	farewellTimeout = 2 * time.Second
	slowTimeout     = 10 * time.Second
	// drainLook is how often a draining worker checks whether it is done.
	drainLook = 20 * time.Millisecond
)

var (
	errDisplaced = errors.New("another process has started with this worker's key, so this process exits. Each worker needs its own key: run gavel worker join with a new --dir")
	errExpired   = errors.New("this worker is no longer registered with the farm: it was removed by the admin, or was offline for too long. Run gavel worker join again")
)

// attendance tracks this process's arrival at the farm and its departure.
type attendance struct {
	process [16]byte
	// arrival is the list of duties that the worker had when it announced this process to the farm
	// (build.Arrive). The field is nil until the farm has accepted that command.
	arrival atomic.Pointer[gavelv1.Assignments]
	leaving atomic.Bool
	ends    chan error // receives the reason why the process must end
}

// askedAttendance appends to ds the task of telling the farm that this process has started, or that it is leaving, if
// either is due. It also signals that the process must end if the worker's registration has expired, or if another
// process has started as the same worker.
func (w *worker) askedAttendance(ds []duty, a *gavelv1.Assignments) []duty {
	at, before, now := &w.attendance, w.attendance.arrival.Load(), a.Attendance
	end := func(why error) {
		select {
		case at.ends <- why:
		default:
		}
	}
	switch told, _ := w.offerNumbers(); {
	case now == nil: // the farm's rules are too old to track when workers start and stop
	case now.Expired:
		end(errExpired)
	case before != nil && !a.Registered && a.FarmMillis > before.FarmMillis:
		end(w.addRecoveryHint(errExpired))
	case told == 0 || !a.Registered:
	case before == nil:
		ds = append(ds, duty{key: dutyKey{kind: dutyArrive}, run: func(ctx context.Context) error {
			_, err := w.cluster.Do(ctx, build.TypeArrive, &build.Arrive{Process: at.process})
			if err == nil {
				at.arrival.Store(a)
				w.log.Info("arrived", "process", hex.EncodeToString(at.process[:4]))
			}
			return err
		}})
	case now.Starts > before.Attendance.Starts+1 && !bytes.Equal(now.Process, at.process[:]):
		end(errDisplaced)
	case at.leaving.Load() && !now.Leaving:
		ds = append(ds, duty{key: dutyKey{kind: dutyLeave}, run: func(ctx context.Context) error { return w.leave(ctx, build.LeaveDraining) }})
	}
	return ds
}

func (w *worker) leave(ctx context.Context, step build.LeaveStep) error {
	if _, err := w.cluster.Do(ctx, build.TypeLeave, &build.Leave{Process: w.attendance.process, Step: step}); err != nil {
		return fmt.Errorf("telling the farm that this worker is stopping: %w", err)
	}
	return nil
}

// attend blocks until the process should end, and returns the reason. It returns nil if the host
// program asked the worker to leave, or if ctx ended.
func (w *worker) attend(ctx context.Context) (why error) {
	select {
	case <-ctx.Done():
		return nil
	case <-w.config.Host.Leave:
	case why = <-w.attendance.ends:
	}
	if told, _ := w.offerNumbers(); told == 0 || w.latest.Load().GetAttendance() == nil {
		return why
	}
	last := build.LeaveDisplaced
	if why != errDisplaced {
		last = build.LeaveGoodbye
		if heard := w.drain(ctx); !heard {
			return why
		}
	}
	ctx, cancel := context.WithTimeout(ctx, farewellTimeout)
	defer cancel()
	if err := w.leave(ctx, last); err != nil {
		w.log.Warn("ends without a goodbye", "why", err)
	} else if last == build.LeaveGoodbye {
		w.log.Info("said goodbye")
	}
	return why
}

// HasOwnGrace reports whether the worker's owner has chosen another grace time than the default.
func (c *Config) HasOwnGrace() bool {
	return c.GraceSeconds != nil && *c.GraceSeconds != defaultGraceSeconds
}

// drain stops taking new work, and waits until no build needs the worker or the grace time is over. The result
// `heard` is true if the farm seems reachable, so that the caller should send a goodbye.
func (w *worker) drain(ctx context.Context) (heard bool) {
	grace := time.Duration(*w.config.GraceSeconds) * time.Second
	w.attendance.leaving.Store(true)
	w.progress.Set(daemon.Waiting, "it ends its builds, and takes no new ones")
	w.log.Info("drains", "grace", grace)
	w.nudge()
	for began, silent := time.Now(), time.Now(); ; {
		a := w.latest.Load()
		running := w.duties.busy(dutyAssignment) + w.duties.busy(dutyDeliver) + w.duties.busy(dutyEvidence) + w.duties.busy(dutyBid)
		if heard = w.connected.Load() && (a.Attendance.GetLeaving() || a.Attendance.GetExpired()); heard {
			silent = time.Now()
		}
		timeout := farewellTimeout
		if w.connected.Load() {
			timeout = slowTimeout
		}
		switch {
		case running == 0 && heard && !IsStillNeeded(a):
			return true
		case running == 0 && !IsStillNeeded(a) && time.Since(silent) > timeout, !a.Registered:
			return false
		case time.Since(began) >= grace:
			if running > 0 || IsStillNeeded(a) {
				w.log.Warn("the grace time is over, and builds still need this worker", "builds", max(len(a.Leases), int(a.Attendance.GetNeeding())))
			}
			return w.connected.Load()
		}
		if !retry.Pause(ctx, drainLook) {
			return false
		}
	}
}

// IsStillNeeded reports whether a build still depends on this worker, or the worker must still reveal a sealed bid or a
// sealed price offer to a pool. After a goodbye, builds that may only draw the worker do not count.
func IsStillNeeded(a *gavelv1.Assignments) bool {
	return a.Attendance.GetNeeding() > 0 && !a.Attendance.GetGoodbye() || len(a.Leases)+len(a.Reveals) > 0 ||
		slices.ContainsFunc(a.Auctions, (*gavelv1.Auction).GetCommitted) ||
		slices.ContainsFunc(a.Asks, func(q *gavelv1.AskDuty) bool { return q.Opens > 0 })
}
