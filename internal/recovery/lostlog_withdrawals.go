package recovery

import (
	"fmt"

	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// listWithdrawals lists the withdrawn results. Only a challenge withdraws a result, so a new panel must decide.
func (c *comparison) listWithdrawals() {
	for _, w := range c.withdrawals {
		id := raftfsm.ID(w.Build)
		what := fmt.Sprintf("the result of build %s was withdrawn", shortid.Of(id))
		if !c.keepsResult(id) {
			c.addWithNote(what, "that result is lost too, so there is nothing to repeat")
			continue
		}
		c.addWithNote(what, "the challenge needs running workers, the build's inputs, and in a pool with prices a --key with credits. Its exit status is 1 if the result is withdrawn again",
			c.options.withKey(c.challengerKey(), "challenge", w.Build.String()))
	}
}

// challengerKey returns the key that pays for a challenge. The admin seldom has credits, so it prefers a requester that
// the farm was founded with, if that account has more and its key is here.
func (c *comparison) challengerKey() string {
	admin, _ := c.kept.Ledger().Account(build.AccountID(c.kept.Genesis().AdminKey))
	for _, a := range c.keptAccounts() {
		balance, _ := c.kept.Ledger().Account(a.ID)
		keyWorks := c.keyChanges[a.ID] == nil && !c.kept.KeyRevoked(a.ID)
		if !a.Founder || a.Role != escrow.Requester || !keyWorks || balance.Available <= admin.Available {
			continue
		}
		if file, found := findKey(c.options.KeyDirs, build.AccountID(a.Key)); found {
			return file
		}
	}
	return c.options.Key
}

// keepsResult reports whether a build had its verdict before the recovery.
func (c *comparison) keepsResult(id raftfsm.ID) bool {
	b, recent := c.kept.Build(id)
	return c.keptBuilds[id] || recent && b.Verdict != 0 && !b.Stranded()
}
