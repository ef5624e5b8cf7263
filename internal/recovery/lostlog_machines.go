package recovery

import (
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// listWorkers lists the workers that were removed, or that were to get no more work.
func (c *comparison) listWorkers() {
	for _, a := range c.keptAccounts() {
		before := c.kept.Presence(a.ID)
		if a.Role != escrow.Worker || before.Expired {
			continue
		}
		after := c.newer.Presence(a.ID)
		drain := c.asAdmin("worker", "drain", a.Name)
		switch {
		case c.removedWorkers[a.ID], c.expired(a.ID) && before.ForgetMillis == 0:
			c.add(fmt.Sprintf("worker %s was removed", a.Name), c.asAdmin("worker", "remove", a.Name))
		case c.expired(a.ID):
			c.addWithNote(fmt.Sprintf("the record of worker %s had expired", a.Name), "it expires again, unless the machine comes back")
		case before.Held, c.endsRevoked(a.ID):
		case c.newer.Suspended(a.ID) && !c.kept.Suspended(a.ID):
			c.add(fmt.Sprintf("worker %s was suspended", a.Name), drain)
		case after.Held:
			c.add(fmt.Sprintf("worker %s was drained by the admin", a.Name), drain)
		case after.Drains && !before.Drains:
			c.add(fmt.Sprintf("worker %s was drained or removed with its own key", a.Name), drain)
		}
	}
}

// expired reports whether a kept worker's record has expired in the newer state. That renames or deletes its account.
func (c *comparison) expired(worker raftfsm.ID) bool {
	a, exists := c.newer.Account(worker)
	return !exists || a.Name != c.kept.Name(worker)
}

// mayDropWorker reports whether gavel account admit --drop takes a worker after the commands of listWorkers.
func (c *comparison) mayDropWorker(id raftfsm.ID) bool {
	_, registered := c.kept.Worker(id)
	return !c.expired(id) && (!registered || c.endsRevoked(id))
}

// listCoordinators warns if the farm goes on with a coordinator that it had put out.
func (c *comparison) listCoordinators() {
	for _, m := range c.kept.Members() {
		_, known := c.newer.Account(m.ID) // a restored coordinator is new
		_, stayed := c.newer.Member(m.ID)
		if known && !stayed || c.endsRevoked(m.ID) {
			c.addWithNote(fmt.Sprintf("coordinator %s was removed, or its key was revoked", m.Name),
				"the farm needs it now: let other coordinators join, and then take it out with gavel cluster remove")
		}
	}
}
