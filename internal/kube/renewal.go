package kube

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/internal/base/recoveryids"
	"gavel/internal/base/retry"
	"gavel/internal/logins"
	"gavel/raftfsm/escrow"
)

const (
	// workerEntry is the entry of the Secret that workers mount.
	workerEntry = "worker"

	// The renewer asks again soon while it waits for the farm, and seldom when all is well.
	renewerWaitPause = 2 * time.Second
	renewerIdlePause = 15 * time.Second
)

// renewer keeps a reusable invitation for workers in a Secret of the Helm chart. It renews only an invitation that the
// farm lists as valid, so it never undoes a revocation.
type renewer struct {
	release   *Release
	addresses []string
	wanted    client.Invite
	say       func(format string, args ...any)
	// unwritten is an invitation that the farm has, but the Secret does not. The farm takes only so many, so each try to
	// write must not make another.
	unwritten *invitation.Invitation
}

// RenewInvitation keeps a valid invitation for workers in the Secret of a release of the chart, until ctx ends. It
// passes each change of its state to say.
func RenewInvitation(ctx context.Context, release, farm string, wanted client.Invite, say func(format string, args ...any)) error {
	at, err := logins.Locate(farm)
	if err != nil {
		return err
	}
	if len(at.Addresses) == 0 {
		return refusal.Malformed("--kubernetes needs the farm's address in --farm")
	}
	r := renewer{addresses: at.Addresses, wanted: wanted, say: say}
	if r.release, err = Open(release, AccountDir); err != nil {
		return refusal.Because(err)
	}
	for said := ""; ; {
		pause, state := renewerIdlePause, "the workers' invitation is valid"
		if err := r.round(ctx); err != nil {
			pause, state = renewerWaitPause, "waiting: "+err.Error()
		}
		if state != said && ctx.Err() == nil {
			say("%s", state)
			said = state
		}
		if !retry.Pause(ctx, pause) {
			return nil
		}
	}
}

// round connects anew, because the Secret may have another key than before.
func (r *renewer) round(ctx context.Context) error {
	at, key, err := r.release.Admin(ctx, r.addresses)
	if err != nil {
		return err
	}
	if err := logIn(at, key); err != nil {
		return err
	}
	admin, err := client.ConnectAt(ctx, at, key)
	if errors.Is(err, api.ErrNoCluster) {
		return r.noteSilence(ctx)
	}
	if err != nil {
		return err
	}
	defer admin.Close()
	info, err := admin.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if info.Leader == "" { // a client also tries the coordinators' own addresses, where one without a majority answers
		return r.noteSilence(ctx)
	}
	return errors.Join(r.renew(ctx, admin), r.release.noteFarm(ctx, admin, info))
}

// renew first revokes what earlier rounds have replaced, so a crash leaves no second invitation valid.
func (r *renewer) renew(ctx context.Context, admin *client.Farm) error {
	secret, err := r.release.Invitations(ctx)
	if err != nil {
		return err
	}
	if err := r.revokeReplaced(ctx, admin, secret); err != nil {
		return err
	}
	changes, err := r.nextEntries(ctx, admin, secret)
	if err != nil || changes == nil {
		return err
	}
	if err := r.release.Change(ctx, secret, changes); err != nil {
		return err
	}
	r.unwritten = nil
	r.say("the Secret %s has a new invitation for workers", secret.Name)
	return r.revokeReplaced(ctx, admin, secret)
}

// logIn does what gavel login and gavel cluster accept do, so that kubectl exec runs gavel's commands as the admin.
func logIn(at *logins.Place, key string) error {
	for _, id := range at.Recoveries {
		if err := recoveryids.Accept(recoveryids.UserDir(), id); err != nil {
			return err
		}
	}
	login := logins.Login{Farm: at.Addresses, Cluster: hex.EncodeToString(at.Cluster[:]), Key: key}
	_, err := login.Write()
	return err
}

// nextEntries makes the invitation that is due, and returns the Secret's entries for it. It returns nil if none is due.
func (r *renewer) nextEntries(ctx context.Context, admin *client.Farm, secret *Secret) (map[string][]byte, error) {
	held, err := invitationIn(secret)
	if err != nil {
		return nil, err
	}
	if held == nil || held.Cluster != admin.Cluster() {
		first := r.wanted
		first.Reuse = new(*r.wanted.Reuse)
		return r.inviteEntries(ctx, admin, &first)
	}
	listed, err := admin.Invitations(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(listed, func(l client.ListedInvitation) bool { return l.Reuse != nil && l.Invitation.ID() == held.ID() })
	if i < 0 {
		return nil, fmt.Errorf("the farm does not list the workers' invitation, so it is not renewed. It was revoked, has expired, or is newer than the farm's backup. "+
			"To get a new one, type: kubectl --namespace %s delete secret %s", r.release.Namespace, secret.Name)
	}
	recovered := held.Recovery != admin.Rosters().RecoveryID(admin.Cluster())
	next := successor(held, &listed[i], &r.wanted, time.Now(), recovered)
	if next == nil && held.Pool != r.wanted.Pool && r.wanted.Pool != "" {
		return nil, fmt.Errorf("the workers' invitation is for pool %s, and not for %s. To move them, type: kubectl --namespace %s delete secret %s",
			held.Pool, r.wanted.Pool, r.release.Namespace, secret.Name)
	}
	if next == nil {
		return nil, nil
	}
	return r.inviteEntries(ctx, admin, next)
}

// successor returns the order for the invitation that replaces a valid one, or nil if that one is still good. The terms
// stay, because the admin may have made the invitation by hand. Only the number of workers can grow.
//
// An invitation is replaced after a third of its life, so the farm may be down for the other two.
func successor(held *invitation.Invitation, terms *client.ListedInvitation, wanted *client.Invite, now time.Time, recovered bool) *client.Invite {
	left := time.UnixMilli(held.ExpiresWallMillis).Sub(now)
	if left > wanted.Life/3*2 && terms.Reuse.AtOnce >= wanted.Reuse.AtOnce && !recovered {
		return nil
	}
	reuse := *terms.Reuse
	reuse.AtOnce = max(reuse.AtOnce, wanted.Reuse.AtOnce)
	return &client.Invite{
		Role: escrow.Worker, Operator: held.Operator, Pool: held.Pool, Stake: new(held.Stake), Sponsor: terms.Sponsor, Life: wanted.Life, Reuse: &reuse,
	}
}

func (r *renewer) inviteEntries(ctx context.Context, admin *client.Farm, order *client.Invite) (map[string][]byte, error) {
	if r.unwritten == nil || r.unwritten.Cluster != admin.Cluster() {
		made, err := admin.Invite(ctx, order)
		if err != nil {
			return nil, refusal.Plain(err)
		}
		r.unwritten = made
	}
	return map[string][]byte{workerEntry: []byte(r.unwritten.Command() + "\n")}, nil
}

// invitationIn returns nil if the Secret has no invitation.
func invitationIn(secret *Secret) (*invitation.Invitation, error) {
	text := string(secret.Data[workerEntry])
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	v, err := invitation.Parse(invitation.StripCommand(text), escrow.Worker)
	if err != nil {
		return nil, fmt.Errorf("%s in the Secret %s: %w", workerEntry, secret.Name, err)
	}
	return v, nil
}
