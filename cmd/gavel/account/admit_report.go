package account

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// AdmissionReport says what still gives access after an account was dropped, or its key was revoked or replaced.
type AdmissionReport struct {
	held       *holdings     // from before the change
	farm       *snapshot     // empty unless the admin asks; from after a drop, or from before a change of a key
	hasPrivate bool          // the farm has a private pool
	teamsLeft  []client.Team // after a drop; nil if they are unknown
	flags      string        // the caller's --farm and --key, for printed commands
}

// keyState says what has become of an account's key.
type keyState int

const (
	keyInUse keyState = iota
	keyRevoked
	keyReplaced
)

const restoreUndoes = "a restore of an older backup undoes this change, so the admin should take a new one: gavel backup FILE"

// ReadAdmissionReport prepares the report on a change of a key. Call it before the change, which may end the account's tokens and
// the caller's own access. It never fails, because a key must be revocable even while a store is down.
func ReadAdmissionReport(ctx context.Context, f *client.Farm, owner *gavelv1.KeyHistory) *AdmissionReport {
	r := &AdmissionReport{held: new(holdings), farm: new(snapshot), flags: f.Again()}
	if owner.Role != escrow.Requester.String() && owner.Role != escrow.Admin.String() {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, holdingsTimeout)
	defer cancel()
	r.hasPrivate = mayHavePrivatePool(ctx, f)
	farm, err := readSnapshot(ctx, f)
	asAdmin := err == nil
	r.held = readHoldings(ctx, f, asAdmin)
	if asAdmin {
		r.farm = farm
	} else if caller, err := f.Account(ctx); err != nil || caller != idOf(owner.Account) {
		r.held.unread = append(r.held.unread, "the account's tokens are not named. The admin sees them with gavel keys token list")
	}
	return r
}

// reportAfterDrop prepares the report on a drop. If the farm does not answer, the report assumes that dropped customers
// keep their teams.
func reportAfterDrop(ctx context.Context, f *client.Farm, held *holdings, after *snapshot) *AdmissionReport {
	teams, _ := f.Teams(ctx)
	return &AdmissionReport{held: held, farm: after, hasPrivate: mayHavePrivatePool(ctx, f), teamsLeft: teams, flags: f.Again()}
}

func mayHavePrivatePool(ctx context.Context, f *client.Farm) bool {
	info, err := f.Info(ctx)
	return err != nil || hasPrivatePool(info)
}

// accountLines names an account's team, tokens, CI rules and images, each with the access that it still gives.
func (r *AdmissionReport) accountLines(id build.ID, name string, key keyState, f fates) []string {
	t := r.held.tiesOf(id, name)
	if r.teamsLeft != nil && teamOf(r.teamsLeft, name) != t.team {
		f.team = leavesTeam
	}
	switch key {
	case keyRevoked:
		f.tokens = "revoked for good"
		f.tokensWork = false
		f.images = keptImages
	case keyReplaced:
		f.tokens += ". A new key ends no token"
	}
	if key != keyInUse && f.team != leavesTeam {
		f.team = "the account stays, but the old key reads nothing"
	}
	return t.lines(f, r.flags)
}

// droppedLines reports on the accounts that were dropped from an operator's key list.
func (r *AdmissionReport) droppedLines(operator string, dropped []build.ID) (lines []string) {
	byName := func(a, b build.ID) int { return strings.Compare(r.farm.name(a), r.farm.name(b)) }
	for _, id := range slices.SortedFunc(slices.Values(dropped), byName) {
		a := r.farm.accounts[id]
		if a == nil {
			lines = append(lines, fmt.Sprintf("dropped the key %s (%s) from %s. It has no account", shortid.Of(id), keys.Fingerprint(id), operator))
			continue
		}
		standing, f := r.withoutOperator(a)
		if r.farm.list(operator).Outside && a.Admission == raftfsm.AdmissionCustomer.String() { // it was never a member
			f.images = ownImages
		}
		key := keyInUse
		if r.farm.revoked[id] {
			key = keyRevoked
			standing = "Its key is revoked"
		}
		lines = append(lines, fmt.Sprintf("dropped %s from %s. %s", a.Name, operator, standing))
		lines = append(lines, r.accountLines(id, a.Name, key, f)...)
	}
	return slices.Concat(lines, r.held.unread, []string{restoreUndoes})
}

// SayRevoked prints the report on a revoked key.
func (r *AdmissionReport) SayRevoked(term *cli.Terminal, owner *gavelv1.KeyHistory) {
	say(term, r.revokedLines(owner))
}

func (r *AdmissionReport) revokedLines(owner *gavelv1.KeyHistory) []string {
	id := idOf(owner.Account)
	a := r.farm.accounts[id]
	f := r.fatesOf(a)
	var next []string
	switch {
	case owner.Role == escrow.Worker.String():
		next = append(next, "if the machine has a reusable invitation, it can join again with another key, until you revoke that: see gavel cluster invite --list, and --revoke")
	case a.GetAdmission() == "":
	case a.Admission != raftfsm.AdmissionMember.String():
		next = append(next, fmt.Sprintf("to give the account a new key or a new owner, who gets all that it has: gavel keys new NEWKEY, then gavel keys rotate %s NEWKEY", a.Name))
	case a.Operator != "" && !a.Founder:
		if !r.farm.admissions.GetServesCustomers() && a.Available+a.Held == 0 {
			f.rules = "jobs still log in, until the account is dropped"
		}
		next = append(next, fmt.Sprintf("the account is still admitted, so that gavel keys rotate can give it a new key. If its owner leaves: gavel account admit %s --drop %s", a.Operator, a.Name))
	}
	return slices.Concat(r.accountLines(id, owner.Name, keyRevoked, f), r.held.unread, next, []string{restoreUndoes})
}

// SayReplaced prints the report on a replaced key.
func (r *AdmissionReport) SayReplaced(term *cli.Terminal, owner *gavelv1.KeyHistory) {
	say(term, r.replacedLines(owner))
}

func (r *AdmissionReport) replacedLines(owner *gavelv1.KeyHistory) []string {
	id := idOf(owner.Account)
	a := r.farm.accounts[id]
	var next []string
	switch {
	case owner.Role == escrow.Admin.String():
		next = r.adminLines(owner.Name)
	case r.hasPrivate && a.GetAdmission() != "" && a.Operator == "" && a.Admission != raftfsm.AdmissionMember.String():
		next = append(next, "the account is not admitted. To admit it: gavel account admit OPERATOR --add "+a.Name)
	}
	lines := r.accountLines(id, owner.Name, keyReplaced, r.fatesOf(a))
	if len(lines) > 0 || owner.Role == escrow.Admin.String() {
		lines = slices.Insert(lines, 0, "the farm now refuses the old key and its web logins. Check what else gives access:")
	}
	return slices.Concat(lines, next, r.held.unread, []string{restoreUndoes})
}

// adminLines names the ways into the farm that the holder of the admin's old key may have made or copied.
func (r *AdmissionReport) adminLines(admin string) []string {
	var users, tokens, rules []string
	for id, a := range r.farm.accounts {
		if a.Role == escrow.Requester.String() && a.Admission == raftfsm.AdmissionMember.String() && !r.farm.revoked[id] {
			users = append(users, a.Name)
			tokens = append(tokens, r.held.tiesOf(id, a.Name).tokens...)
		}
	}
	for _, list := range r.farm.lists {
		for _, m := range list.Members {
			if r.farm.accounts[r.farm.accountOf(m.Account)] == nil {
				users = append(users, shortid.Of(m.Account))
			}
		}
	}
	for _, rule := range r.held.rules {
		if rule.Payer != admin {
			rules = append(rules, rule.Name)
		}
	}
	slices.Sort(users)
	slices.Sort(tokens)
	return slices.Concat(
		fateLine("member", users, "still admitted"),
		fateLine("members' token", tokens, "still valid, until gavel keys token revoke"),
		fateLine("CI rule", rules, "unchanged, until gavel ci remove"),
		[]string{
			"  invitations of the old key: refused. Machines that have joined stay",
			`if an admin leaves, also replace the keys that she could copy from the farm's directory or a backup: see "When an admin leaves" in USERS.md`,
		})
}
