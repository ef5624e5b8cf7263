package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// MaxReusableLife is the maximum lifetime of a reusable invitation.
	MaxReusableLife = 365 * 24 * time.Hour
	// DefaultLinger is the default for Reuse.Wait and Reuse.ForgetAfter.
	DefaultLinger = 10 * time.Minute
)

// Reuse holds the options of a reusable invitation, with which any number of machines can join as workers.
type Reuse struct {
	AtOnce      int           // how many machines that joined with the invitation may be present at once
	Wait        time.Duration // how long a build waits for one of these machines; 0 means DefaultLinger
	ForgetAfter time.Duration // how long the farm remembers a worker that has left; 0 means DefaultLinger
	// Payee names the account that gets a worker's remaining credits when the farm forgets the worker. Empty means Invite.Sponsor.
	Payee string
}

// requireAdminAndAttendance returns the farm's accounts. It fails unless this account is the admin and the farm's rules include
// build.RuleAttendance. `what` names the requested feature in error messages.
func (f *Farm) requireAdminAndAttendance(ctx context.Context, what string) ([]*gavelv1.Account, error) {
	info, accounts, err := f.requireAdmin(ctx, what)
	if err == nil && !build.Rules(info.Rules).Has(build.RuleAttendance) {
		err = refusal.Because(fmt.Errorf("%s need version %d of the farm's rules, but the farm uses version %d. The admin upgrades the rules with `gavel cluster rules newest`", what, build.RuleAttendance.Since(), info.Rules))
	}
	return accounts, err
}

func (f *Farm) reuse(ctx context.Context, v *invitation.Invitation, o *Invite) error {
	accounts, err := f.requireAdminAndAttendance(ctx, "reusable invitations")
	if err != nil {
		return err
	}
	r := o.Reuse
	if r.AtOnce < 1 || r.AtOnce > build.MaxAtOnce {
		return refusal.Malformed("--at-once %d: want 1 to %d", r.AtOnce, build.MaxAtOnce)
	}
	r.Wait, r.ForgetAfter, r.Payee = cmp.Or(r.Wait, DefaultLinger), cmp.Or(r.ForgetAfter, DefaultLinger), cmp.Or(r.Payee, o.Sponsor)
	m := &build.Reusable{Invitation: v.JoinInvitation, AtOnce: uint32(r.AtOnce), WaitMillis: r.Wait.Milliseconds(), ForgetMillis: r.ForgetAfter.Milliseconds()}
	if r.Payee != "" {
		payee, err := accountNamed(accounts, r.Payee)
		if err != nil {
			return err
		}
		copy(m.Payee[:], payee.Id)
	}
	_, err = f.Do(ctx, build.TypeReusable, m)
	return err
}

// RevokeInvitation revokes an invitation, so that no more machines can use it. Machines that have joined stay in
// the farm. The call needs the admin's key.
func (f *Farm) RevokeInvitation(ctx context.Context, v *invitation.Invitation) error {
	_, err := f.requireAdminAndAttendance(ctx, "invitation revocations")
	if err == nil {
		_, err = f.Do(ctx, build.TypeReusable, &build.Reusable{Invitation: v.JoinInvitation})
	}
	return err
}

// WorkerID returns the account id of the worker with this name. It needs the admin's key.
func (f *Farm) WorkerID(ctx context.Context, name string) (id [32]byte, err error) {
	accounts, err := f.requireAdminAndAttendance(ctx, "commands that manage another account's worker")
	if err != nil {
		return id, err
	}
	a, err := accountNamed(accounts, name)
	if err == nil && a.Role != escrow.Worker.String() {
		err = refusal.Because(errors.New(name + " is not a worker. To see the workers, run gavel worker list"))
	}
	copy(id[:], a.GetId())
	return id, err
}

// AwaitUnneeded waits until no build needs the given worker, which the admin has drained or removed. Until then it
// calls `seen` with the number of builds that still need the worker, whenever that number changes.
func (f *Farm) AwaitUnneeded(ctx context.Context, worker [32]byte, seen func(builds int)) error {
	for last := 0; ; {
		all, err := f.Workers(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(w *Worker) bool { return w.ID == hex.EncodeToString(worker[:]) })
		if i < 0 || all[i].needing == 0 {
			return nil
		}
		if all[i].needing != last {
			last = all[i].needing
			seen(last)
		}
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
	}
}
