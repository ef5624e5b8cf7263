package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// keptAccounts returns the kept accounts, sorted by name. It leaves out CI jobs, whose accounts end by themselves.
func (c *comparison) keptAccounts() []*raftfsm.Account {
	accounts := slices.DeleteFunc(c.kept.Accounts(), func(a *raftfsm.Account) bool { return c.isJob(a.ID) })
	slices.SortFunc(accounts, func(a, b *raftfsm.Account) int { return cmp.Compare(a.Name, b.Name) })
	return accounts
}

func (c *comparison) isJob(account raftfsm.ID) bool {
	_, is := c.kept.Job(account)
	return is
}

// listMembers lists the keys that have left their operators.
func (c *comparison) listMembers() {
	for _, list := range c.kept.Operators() {
		for _, m := range list.Members {
			c.listMember(list.Operator, m.Account)
		}
	}
}

func (c *comparison) listMember(operator string, id raftfsm.ID) {
	a, opened := c.kept.Account(id)
	if opened && a.Role == escrow.Worker && !c.mayDropWorker(id) {
		return
	}
	name := "the key " + shortid.Of(id)
	if known, ok := c.newer.Account(id); ok {
		name = known.Name
	}
	// gavel account admit would take these names for a file, or for the id of another key.
	byName := opened && !strings.HasSuffix(a.Name, keys.PublicSuffix) && !shortid.Valid(a.Name)
	word := shortid.Of(id)
	if byName {
		word = a.Name
	}
	drop := c.asAdmin("account", "admit", operator, "--drop", word)
	next := c.newer.OperatorOf(id)
	moved := fmt.Sprintf("%s was moved from %s to %s", name, operator, next)
	switch {
	case next == "":
		c.add(fmt.Sprintf("%s was dropped from %s", name, operator), drop)
	case !opened && c.keyChanges[id] != nil:
		c.add(fmt.Sprintf("the first key of %s was revoked or replaced. The account is lost, but %s still lists that key", name, operator), drop)
	case next == c.kept.OperatorOf(id):
	case byName && a.Role != escrow.Worker:
		c.add(moved, drop, c.admission(next, word))
	default:
		c.addWithNote(moved, "admit the key's file with gavel account admit", drop)
	}
}

// admission returns the command that adds an account to an operator of the newer state.
func (c *comparison) admission(operator, account string) string {
	args := []string{"account", "admit", operator, "--add", account}
	if operatorNamed(c.newer, operator).Outside {
		args = append(args, "--outside")
	}
	return c.asAdmin(args...)
}

// operatorNamed returns an operator's list of keys, or nil.
func operatorNamed(s *raftfsm.State, name string) *build.Admit {
	for _, list := range s.Operators() {
		if list.Operator == name {
			return list
		}
	}
	return nil
}

// listPools lists the closed pools. An open pool with prices lets every stranger in as a customer.
func (c *comparison) listPools() {
	for _, p := range c.kept.Pools() {
		wasClosed, _ := c.kept.PoolStanding(p.Name)
		if closed, _ := c.newer.PoolStanding(p.Name); closed && !wasClosed {
			c.add(fmt.Sprintf("pool %s was closed", p.Name), c.asAdmin("pool", "set", p.Name, "--close"))
		}
	}
}

// listCustomers lists the accounts that were shut out, and that stay customers because they get their credits back.
func (c *comparison) listCustomers() {
	hasPrices := slices.ContainsFunc(c.kept.Pools(), func(p *build.Pool) bool { return p.Lane != build.LaneHouse })
	if !hasPrices && c.kept.Treasurer() == (raftfsm.ID{}) {
		return
	}
	for _, a := range c.keptAccounts() {
		if a.Role == escrow.Requester && c.newer.ShutsOut(a.ID) && !c.kept.Ledger().Empty(a.ID) && !c.endsRevoked(a.ID) {
			c.add(fmt.Sprintf("%s was shut out, but holds credits again, and so is a customer until its key is revoked", a.Name), c.asAdmin("keys", "revoke", a.Name))
		}
	}
}

// endsRevoked reports whether an account's key is revoked after the commands of listKeys.
func (c *comparison) endsRevoked(id raftfsm.ID) bool {
	if change := c.keyChanges[id]; change != nil {
		return change.Revoked
	}
	return c.kept.KeyRevoked(id)
}
