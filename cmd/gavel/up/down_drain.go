//go:build linux

package up

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/node/supervisor"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/worker"
)

// A signal leaves a worker only its grace time, because systemd kills a service that stops slowly. So gavel down drains a
// seller before it sends the signal. It tells the farm that the worker's present process is leaving. The farm forgets
// that when the next process arrives, so the worker takes builds again after gavel up.

const (
	// firstAnswerWait is how long gavel down waits for a coordinator before it stops the machine without a drain.
	firstAnswerWait = 5 * time.Second
	// answerWait is how long the coordinators may be silent during a drain. It covers an election or a restart.
	answerWait = 30 * time.Second
	// drainEvery is the interval at which gavel down asks whether the worker is still needed.
	drainEvery = 500 * time.Millisecond
	// otherStopWait is how long gavel down leaves the signal to somebody else who is stopping the machine. A second
	// signal would end gavel up at once.
	otherStopWait = 10 * time.Second
)

// sellerFarm is the farm as the key of a worker sees it.
type sellerFarm interface {
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	// duties returns the worker's present duties.
	duties(ctx context.Context) (*gavelv1.Assignments, error)
}

// workerClient implements sellerFarm.
type workerClient struct{ *api.Client }

func (c workerClient) duties(ctx context.Context) (*gavelv1.Assignments, error) {
	for a, err := range c.Work(ctx) {
		return a, err
	}
	return nil, api.ErrNoCluster
}

// seller is a worker that the farm fines for a build that it does not end.
type seller struct {
	name string
	farm sellerFarm
	info *gavelv1.InfoResponse
	say  func(format string, args ...any)
}

// drainSeller returns when the machine in dir can stop without a fine, or when its owner has chosen the fine. up is the
// machine's gavel up. The only error is that ctx has ended.
func drainSeller(ctx context.Context, term *cli.Terminal, dir farmdir.Dir, up *os.Process) error {
	c, err := worker.ReadConfig(workerConfig(dir))
	if err != nil || c.HasOwnGrace() { // a trial farm and a coordinator's machine have no such file
		return nil
	}
	s, disconnect, err := connectSeller(ctx, dir, c.Name, term.Say)
	goodbye := false
	if err == nil {
		defer disconnect()
		if hasPrices(s.info, c.Pool) {
			goodbye, err = s.drain(ctx)
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("stopped waiting, and the machine still runs. If %s has begun to drain, it takes no new work until it starts again. Run gavel down again to stop it at once", c.Name)
	}
	if err != nil {
		term.Say("warning: %s gets only its grace time to end its builds, because it cannot drain: %v", c.Name, err)
	}
	for until := time.Now().Add(otherStopWait); goodbye && time.Now().Before(until) && !supervisor.Ended(up); {
		if !retry.Pause(ctx, pollEvery) {
			return ctx.Err()
		}
	}
	return nil
}

func connectSeller(ctx context.Context, dir farmdir.Dir, name string, say func(string, ...any)) (_ *seller, disconnect func() error, err error) {
	ctx, cancel := context.WithTimeout(ctx, firstAnswerWait)
	defer cancel()
	f, err := client.ConnectKey(ctx, dir.Node(workerName), "")
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return &seller{name: name, farm: workerClient{f.Client}, info: info, say: say}, f.Close, nil
}

// hasPrices reports whether the workers of a pool serve a pool with prices. An empty name stands for the farm's first pool.
func hasPrices(info *gavelv1.InfoResponse, pool string) bool {
	if pool == "" && len(info.Pools) > 0 {
		pool = info.Pools[0].Name
	}
	return slices.ContainsFunc(info.Pools, func(p *gavelv1.Pool) bool {
		return (p.Name == pool || p.Shares == pool) && p.Lane != build.LaneHouse.String()
	})
}

// drain makes the worker take no new work, and waits until no build needs it. The farm's time limits bound that wait. If
// the worker is leaving already, drain gives its builds up. goodbye is true if somebody else stops the worker meanwhile.
func (s *seller) drain(ctx context.Context) (goodbye bool, err error) {
	a, err := s.duties(ctx)
	switch {
	case err != nil:
		return false, err
	case !a.Registered || a.Attendance.GetStarts() == 0 || a.Attendance.Goodbye:
		return false, nil
	case a.Attendance.Leaving:
		return false, s.giveUp(ctx, a)
	}
	for told := 0; ; {
		switch builds := max(len(a.Leases), int(a.Attendance.GetNeeding())); {
		case !a.Registered || a.Attendance.GetGoodbye():
			return true, nil
		case !a.Attendance.GetLeaving(): // also after a restart of the worker
			if err := s.leave(ctx, a, build.LeaveDraining); err != nil {
				return false, err
			}
		case !worker.IsStillNeeded(a):
			return false, nil
		case told == 0 && builds > 0:
			s.say("%s drains: it takes no new work, and waits for %s. That can take as long as a build's timeout.", s.name, words.Count(builds, "build"))
			s.say("To stop at once, run gavel down again. %s", s.fines(a))
			told = builds
		case builds > 0 && builds != told:
			s.say("%s still waits for %s.", s.name, words.Count(builds, "build"))
			told = builds
		}
		if a.Attendance.GetLeaving() && !retry.Pause(ctx, drainEvery) {
			return false, ctx.Err()
		}
		if a, err = s.duties(ctx); err != nil {
			return false, err
		}
	}
}

// giveUp says goodbye for the worker and abandons its assignments, so that other workers take them at once.
func (s *seller) giveUp(ctx context.Context, a *gavelv1.Assignments) error {
	if !worker.IsStillNeeded(a) {
		return nil
	}
	if len(a.Leases) > 0 {
		s.say("%s gives up %s. %s", s.name, words.Count(len(a.Leases), "build"), s.fines(a))
	} else {
		s.say("%s no longer waits for its builds. %s", s.name, s.fines(a))
	}
	if err := s.leave(ctx, a, build.LeaveGoodbye); err != nil {
		return err
	}
	for _, l := range a.Leases {
		if len(l.Build) != len(build.ID{}) || len(l.Lease) != len(build.ID{}) {
			continue
		}
		err := s.send(ctx, build.TypeAbandon, &build.LeaseRef{Build: build.ID(l.Build), Lease: build.ID(l.Lease)})
		if _, ended := errors.AsType[*api.RefusedError](err); err != nil && !ended {
			return err
		}
	}
	return nil
}

// fines says what it costs to stop now. docs/spec/PROTOCOL.md, 9.2, has the amounts.
func (s *seller) fines(a *gavelv1.Assignments) string {
	fee := escrow.Credits(s.info.ValidatorFee)
	var flat escrow.Credits
	var parts []string
	rated := 0
	for _, l := range a.Leases {
		switch {
		case l.LimitMillis > 0: // only a rate pool sets it
			rated++
		case l.Again:
			flat += fee * (build.RecheckRuns - 1)
		default:
			flat += fee
		}
	}
	if flat > 0 {
		parts = append(parts, credits(flat))
	}
	if rated > 0 {
		parts = append(parts, "twice the pay of "+words.Count(rated, "run")+" in a rate pool")
	}
	if len(parts) == 0 {
		return fmt.Sprintf("The fine is %s for each build that still needs this worker, or twice the run's pay in a rate pool.", credits(fee))
	}
	return "The fine is " + strings.Join(parts, ", and ") + "."
}

func credits(amount escrow.Credits) string {
	if amount == escrow.One {
		return "1 credit"
	}
	return amount.String() + " credits"
}

func (s *seller) duties(ctx context.Context) (*gavelv1.Assignments, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	a, err := s.farm.duties(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("no coordinator has answered for %v", answerWait)
	}
	return a, err
}

// leave sends a step of the departure of the worker's process that a names.
func (s *seller) leave(ctx context.Context, a *gavelv1.Assignments, step build.LeaveStep) error {
	m := &build.Leave{Step: step}
	copy(m.Process[:], a.Attendance.GetProcess())
	return s.send(ctx, build.TypeLeave, m)
}

func (s *seller) send(ctx context.Context, kind build.Type, payload wire.Record) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	_, err := s.farm.Do(ctx, kind, payload)
	return err
}
