package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// DefaultLoan is the stake that is lent to an invited worker. One coordinator's initial credits cover twenty such loans.
	DefaultLoan = 500 * escrow.One
	// MaxInvitationLife is the maximum lifetime of a single-use invitation. It limits how long the farm state must
	// remember a used invitation.
	MaxInvitationLife = 30 * 24 * time.Hour
)

// Invite holds the options of an invitation.
type Invite struct {
	Role     escrow.Role // Coordinator or Worker
	Operator string
	Life     time.Duration
	// The remaining fields apply only to workers. Farm.Invite fills in the unset ones.
	Pool    string
	Stake   *escrow.Credits
	Sponsor string // the name of the account that lends the stake
	Reuse   *Reuse // nil for a single-use invitation
}

// Invite creates an invitation. It needs the admin's key. The farm records the invitation, so that
// Invitations lists it.
func (f *Farm) Invite(ctx context.Context, o *Invite) (*invitation.Invitation, error) {
	maximum := MaxInvitationLife
	if o.Reuse != nil {
		maximum = MaxReusableLife
	}
	if o.Life <= 0 || o.Life > maximum {
		return nil, refusal.Malformed("--expires %v: want more than 0 and at most %.0fh", o.Life, maximum.Hours())
	}
	info, accounts, err := f.requireAdmin(ctx, "invitations")
	if err != nil {
		return nil, err
	}
	if trialfarm.Farm(info) {
		return nil, refusal.Because(trialfarm.Lacks("other machines"))
	}
	v := build.JoinInvitation{Cluster: f.Cluster(), Role: o.Role, Operator: o.Operator, ExpiresWallMillis: time.Now().Add(o.Life).UnixMilli()}
	if o.Role == escrow.Worker {
		if ledger, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{}); err != nil {
			return nil, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
		} else if ledger.Treasurer != "" && o.Sponsor == "" { // with a treasurer, credits are real money, so lend no stake by default
			o.Stake = cmp.Or(o.Stake, new(escrow.Credits))
		}
		if err := o.fillWorkerInvitation(&v, info.Pools, accounts); err != nil {
			return nil, err
		}
	}
	made, err := invitation.New(v, f.invitedAddresses(info, o.Role), f.signer.Sign)
	switch {
	case err != nil:
	case o.Reuse != nil:
		err = f.reuse(ctx, made, o)
	case build.Rules(info.Rules).Has(build.RuleInvitationsListed):
		_, err = f.Do(ctx, build.TypeReusable, &build.Reusable{Invitation: made.JoinInvitation, AtOnce: build.SingleUse})
	}
	if err != nil {
		return nil, err
	}
	made.Recovery = f.Rosters().RecoveryID(f.Cluster())
	return made, nil
}

// invitedAddresses returns the addresses for an invitation. A worker tries the farm's public address first. It gets the
// coordinators' own addresses too, because the public one may not work inside their network.
func (f *Farm) invitedAddresses(info *gavelv1.InfoResponse, role escrow.Role) []string {
	own := f.addresses(info)
	if f.hasDir {
		own = slices.Concat(own, f.Dir.OtherAddresses())
	}
	if role != escrow.Worker || info.PublicAddress == "" || slices.Contains(own, info.PublicAddress) {
		return own
	}
	return slices.Concat([]string{info.PublicAddress}, own)
}

// Addresses lists the addresses that the coordinators report.
func (f *Farm) Addresses(ctx context.Context) ([]string, error) {
	info, err := f.Info(ctx)
	return f.addresses(info), err
}

func (f *Farm) addresses(info *gavelv1.InfoResponse) (all []string) {
	for _, m := range info.GetCoordinators() {
		if m.Address != "" {
			all = append(all, m.Address)
		}
	}
	if all == nil {
		return f.File.Endpoints
	}
	return all
}

// requireNewcomersRule returns the farm's Info. It fails unless the farm's rules include build.RuleNewcomers, which
// invitations and CI jobs need. `what` names the requested feature in the error message.
func (f *Farm) requireNewcomersRule(ctx context.Context, what string) (*gavelv1.InfoResponse, error) {
	info, err := f.Info(ctx)
	if err == nil && !build.Rules(info.Rules).Has(build.RuleNewcomers) {
		return nil, refusal.Because(fmt.Errorf("%s need version %d of the farm's rules, but the farm uses version %d. The admin upgrades the rules with `gavel cluster rules newest`", what, build.RuleNewcomers.Since(), max(1, info.Rules)))
	}
	return info, refusal.Plain(err)
}

// requireAdmin returns the farm's Info and accounts. It fails unless this account is the admin and the farm's rules
// include build.RuleNewcomers. `what` names the requested feature in error messages.
func (f *Farm) requireAdmin(ctx context.Context, what string) (*gavelv1.InfoResponse, []*gavelv1.Account, error) {
	info, err := f.requireNewcomersRule(ctx, what)
	if err != nil {
		return nil, nil, err
	}
	own, err := f.Account(ctx)
	if err != nil {
		return nil, nil, refusal.Plain(err)
	}
	ledger, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, nil, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	if !slices.ContainsFunc(ledger.Accounts, func(a *gavelv1.Account) bool { return a.Role == escrow.Admin.String() && slices.Equal(a.Id, own[:]) }) {
		return nil, nil, refusal.Because(fmt.Errorf("%s need the admin's key, but a different key was used: give the admin's key with --key", what))
	}
	return info, ledger.Accounts, nil
}

// fillWorkerInvitation copies the pool, stake and sponsor from o into the worker invitation v. If o leaves one of them unset, it
// stores a default in both o and v.
func (o *Invite) fillWorkerInvitation(v *build.JoinInvitation, pools []*gavelv1.Pool, accounts []*gavelv1.Account) error {
	i := slices.IndexFunc(pools, func(p *gavelv1.Pool) bool { return p.Name == cmp.Or(o.Pool, buildsize.WorkersPool(pools)) })
	if i < 0 {
		return refusal.Because(fmt.Errorf("there is no pool %q. To see the pools, run `gavel pool list`", o.Pool))
	}
	o.Pool, v.Pool = pools[i].Name, pools[i].Name
	if pools[i].Lane == build.LaneHouse.String() {
		if o.Stake != nil && *o.Stake != 0 || o.Sponsor != "" {
			return refusal.Because(fmt.Errorf("pool %q is private, so its workers need no stake: leave --stake and --sponsor out", o.Pool))
		}
		o.Stake = new(escrow.Credits)
	}
	o.Stake = cmp.Or(o.Stake, new(DefaultLoan))
	v.Stake = *o.Stake
	if err := buildterms.CheckAmount("stake", v.Stake, 0, MaxAmount); err != nil || v.Stake == 0 {
		return err
	}
	sponsor, err := findSponsor(accounts, o.Sponsor)
	if err != nil {
		return err
	}
	if has := escrow.Credits(sponsor.Available); has < v.Stake {
		return refusal.Because(fmt.Errorf("the sponsor %[1]s has %[2]s credits available, but the stake is %[3]s: give a smaller --stake or another --sponsor, or run `gavel account mint %[1]s %[3]s` (if the farm has a treasurer, use deposit or transfer instead of mint)", sponsor.Name, has, v.Stake))
	}
	o.Sponsor = sponsor.Name
	copy(v.Sponsor[:], sponsor.Id)
	return nil
}

// findSponsor returns the account with this name. If name is empty, it returns the richest among the treasury, admin
// and coordinator accounts, so that a user's credits are never lent by default.
func findSponsor(accounts []*gavelv1.Account, name string) (*gavelv1.Account, error) {
	if name != "" {
		return accountNamed(accounts, name)
	}
	own := slices.DeleteFunc(slices.Clone(accounts), func(a *gavelv1.Account) bool {
		return !slices.Contains([]string{escrow.Treasury.String(), escrow.Admin.String(), escrow.Coordinator.String()}, a.Role)
	})
	if len(own) == 0 {
		return nil, errors.New("the farm's account list has no treasury account")
	}
	return slices.MaxFunc(own, func(a, b *gavelv1.Account) int { return cmp.Compare(a.Available, b.Available) }), nil
}

func accountNamed(accounts []*gavelv1.Account, name string) (*gavelv1.Account, error) {
	if i := slices.IndexFunc(accounts, func(a *gavelv1.Account) bool { return a.Name == name }); i >= 0 {
		return accounts[i], nil
	}
	return nil, refusal.Because(fmt.Errorf("there is no account %q: `gavel account` lists the accounts", name))
}

// JoinWorker asks the farm to admit this connection's key as a worker. It is safe to call again. `private` reports
// whether the worker's pool has no prices.
func (f *Farm) JoinWorker(ctx context.Context, v *invitation.Invitation, name, machine string) (private bool, err error) {
	info, err := f.Info(ctx)
	if err != nil {
		return false, err
	}
	_, err = f.Do(ctx, build.TypeJoinWorker, &build.JoinWorker{Key: f.signer.PublicPKIX(), Name: name, Machine: machine, Proof: v.Proof(f.self.keyID)})
	return slices.ContainsFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Name == v.Pool && p.Lane == build.LaneHouse.String() }), err
}

// Loan returns the sponsor of a worker's stake, and the amount that the worker still owes.
func (f *Farm) Loan(ctx context.Context, worker string) (sponsor string, amount escrow.Credits, err error) {
	ledger, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return "", 0, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	a, err := accountNamed(ledger.Accounts, worker)
	return a.GetSponsor(), escrow.Credits(a.GetLoan()), err
}
