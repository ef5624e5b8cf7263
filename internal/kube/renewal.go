package kube

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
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
	// replacedEntry has the invitation before a renewal, until it is revoked. So after a crash the workers' former
	// invitation does not stay valid beside the new one.
	replacedEntry = "replaced-worker"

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
	if err != nil {
		return err
	}
	defer admin.Close()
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
	held, err := invitationIn(secret, workerEntry)
	if err != nil {
		return nil, err
	}
	if held == nil || held.Cluster != admin.Cluster() {
		first := r.wanted
		first.Reuse = new(*r.wanted.Reuse)
		return r.inviteEntries(ctx, admin, &first, nil)
	}
	if _, err := admin.Info(ctx); err != nil { // the coordinator catches up with the leader
		return nil, refusal.Plain(err)
	}
	listed, err := admin.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	id := held.ID()
	i := slices.IndexFunc(listed.Invitations, func(v *gavelv1.ReusableInvitation) bool { return slices.Equal(v.Id, id[:]) })
	if i < 0 {
		return nil, fmt.Errorf("the farm does not list the workers' invitation, so it is not renewed. It was revoked or has expired, or the coordinators run an earlier release. "+
			"To get a new one, type: kubectl --namespace %s delete secret %s", r.release.Namespace, secret.Name)
	}
	recovered := held.Recovery != admin.Rosters().RecoveryID(admin.Cluster())
	next := successor(held, listed.Invitations[i], &r.wanted, time.Now(), recovered)
	if next == nil && held.Pool != r.wanted.Pool && r.wanted.Pool != "" {
		return nil, fmt.Errorf("the workers' invitation is for pool %s, and not for %s. To move them, type: kubectl --namespace %s delete secret %s",
			held.Pool, r.wanted.Pool, r.release.Namespace, secret.Name)
	}
	if next == nil {
		return nil, nil
	}
	return r.inviteEntries(ctx, admin, next, secret.Data[workerEntry])
}

// successor returns the order for the invitation that replaces a valid one, or nil if that one is still good. The terms
// stay, because the admin may have made the invitation by hand. Only the number of workers can grow.
//
// An invitation is replaced after a third of its life, so the farm may be down for the other two.
func successor(held *invitation.Invitation, terms *gavelv1.ReusableInvitation, wanted *client.Invite, now time.Time, recovered bool) *client.Invite {
	left := time.UnixMilli(held.ExpiresWallMillis).Sub(now)
	if left > wanted.Life/3*2 && int(terms.AtOnce) >= wanted.Reuse.AtOnce && !recovered {
		return nil
	}
	return &client.Invite{
		Role: escrow.Worker, Operator: held.Operator, Pool: held.Pool, Stake: new(held.Stake), Sponsor: terms.Sponsor, Life: wanted.Life,
		Reuse: &client.Reuse{
			AtOnce:      max(int(terms.AtOnce), wanted.Reuse.AtOnce),
			Wait:        time.Duration(terms.WaitMillis) * time.Millisecond,
			ForgetAfter: time.Duration(terms.ForgetMillis) * time.Millisecond,
			Payee:       terms.Payee,
		},
	}
}

func (r *renewer) inviteEntries(ctx context.Context, admin *client.Farm, order *client.Invite, replaced []byte) (map[string][]byte, error) {
	if r.unwritten == nil || r.unwritten.Cluster != admin.Cluster() {
		made, err := admin.Invite(ctx, order)
		if err != nil {
			return nil, refusal.Plain(err)
		}
		r.unwritten = made
	}
	return map[string][]byte{workerEntry: []byte(r.unwritten.Command() + "\n"), replacedEntry: replaced}, nil
}

func (r *renewer) revokeReplaced(ctx context.Context, admin *client.Farm, secret *Secret) error {
	replaced, err := invitationIn(secret, replacedEntry)
	if replaced == nil {
		return err
	}
	if replaced.Cluster == admin.Cluster() {
		if err := admin.RevokeInvitation(ctx, replaced); err != nil {
			return errors.Join(errors.New("the replaced invitation is not revoked yet"), refusal.Plain(err))
		}
	}
	return r.release.Change(ctx, secret, map[string][]byte{replacedEntry: nil})
}

// invitationIn returns nil if the Secret has no such entry.
func invitationIn(secret *Secret, entry string) (*invitation.Invitation, error) {
	text := string(secret.Data[entry])
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	v, err := invitation.Parse(invitation.StripCommand(text), escrow.Worker)
	if err != nil {
		return nil, fmt.Errorf("%s in the Secret %s: %w", entry, secret.Name, err)
	}
	return v, nil
}
