package account

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/logins"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// Limits on the number of names in one message. A private farm lets 64 accounts (strangers) wait for admission, and the
// admin should see all of them.
const (
	shownStrangers = 64
	shownCustomers = 10
	shownWorkers   = 10
)

func isPrivate(p *gavelv1.Pool) bool { return p.Lane == build.LaneHouse.String() }

func hasPrivatePool(info *gavelv1.InfoResponse) bool {
	return slices.ContainsFunc(info.Pools, isPrivate)
}

func sells(p *gavelv1.Pool) bool { return !isPrivate(p) && !p.Closed }

// Newcomer tells the owner of a key that is not admitted how to ask the admin for admission. It prints nothing if the
// key is admitted, if the farm has no private pool, or if the farm does not answer.
func Newcomer(ctx context.Context, f *client.Farm, term *cli.Terminal, key *logins.Key) {
	info, err := f.Info(ctx)
	if err != nil || !hasPrivatePool(info) {
		return
	}
	if self, err := f.Farm().Self(ctx, &gavelv1.SelfRequest{}); err == nil {
		say(term, newcomerLines(self, slices.ContainsFunc(info.Pools, sells), key.ID, key.File))
	}
}

func newcomerLines(self *gavelv1.SelfResponse, hasPrices bool, key build.ID, file string) []string {
	if self.Admission == "" || self.Admission == raftfsm.AdmissionMember.String() {
		return nil
	}
	if self.Admission == raftfsm.AdmissionHeld {
		return []string{"the farm was restored, and your key does not work yet. Ask the farm's admin to run: gavel account admit --confirm"}
	}
	lacks := "is not admitted to this private farm yet"
	if hasPrices {
		lacks = "is not admitted to this farm's private pools, and needs no admission for its pools with prices"
	}
	compare := "the admin's command prints the key's fingerprint, which must be " + keys.Fingerprint(key)
	switch {
	case self.Known:
		return []string{fmt.Sprintf("%s %s. Ask the farm's admin to run: gavel account admit OPERATOR --add %[1]s", self.Name, lacks), compare}
	case file == "" || strings.Contains(file, "://"):
		return []string{fmt.Sprintf("your key %s. Run gavel account open NAME, and ask the farm's admin to run: gavel account admit OPERATOR --add NAME", lacks), compare}
	}
	public := shellquote.Join(filepath.Base(file) + keys.PublicSuffix)
	return []string{
		fmt.Sprintf("your key %s. Send %s to the farm's admin, who runs: gavel account admit OPERATOR --add %[2]s", lacks, public),
		"you also need an account: gavel account open NAME",
	}
}

// OpenedToCustomers warns the admin if a private farm has just got its first open pool with prices. From then on,
// anybody who reaches the farm can open an account.
//
// pool is the pool that the admin has created or opened. The argument `before` is the farm's state before that change.
func OpenedToCustomers(term *cli.Terminal, before *gavelv1.InfoResponse, pool *build.Pool) {
	if pool.Lane != build.LaneHouse && hasPrivatePool(before) && !slices.ContainsFunc(before.Pools, sells) {
		term.Say("warning: a pool with prices opens this private farm to customers. Everybody who reaches its port can now open an account, store files, read all images, and pull images with the farm's registry passwords. A dropped user is a customer too")
		if pool.Lane == build.LaneLease || pool.Lane == build.LaneLottery {
			term.Say("a pool with leases or tickets cannot be closed")
		} else {
			term.Say("to close the farm again: gavel pool set %s --close. An account that holds credits then stays a customer until its key is revoked", pool.Name)
		}
	}
}

// CustomersInTeam prints a warning if a team includes customers, which are accounts that cannot use private pools. It
// prints nothing on a farm without a private pool.
func CustomersInTeam(ctx context.Context, f *client.Farm, term *cli.Terminal, team string) {
	info, err := f.Info(ctx)
	if err != nil || !hasPrivatePool(info) {
		return
	}
	r, err := readSnapshot(ctx, f)
	if err != nil {
		return
	}
	teams, _ := f.Teams(ctx) // the caller has read them a moment ago
	var customers []string
	for _, a := range r.accounts {
		if a.Admission == raftfsm.AdmissionCustomer.String() && teamOf(teams, a.Name) == team {
			customers = append(customers, a.Name)
		}
	}
	slices.Sort(customers)
	if len(customers) > 0 {
		term.Say("warning: the team has customers, who get no logs or uploads of private pools: %s. Anybody can open a customer's account under a free name. To admit a colleague: gavel account admit OPERATOR --add NAME", strings.Join(customers, ", "))
	}
}

// UnadmittedLines returns messages that name the accounts that are not admitted, and the workers that are missing from
// their operators' key lists.
func UnadmittedLines(u *gavelv1.Unadmitted) (lines []string) {
	if u.GetStrangerCount() > 0 {
		lines = append(lines, fmt.Sprintf("accounts that are not admitted: %s. To admit one: gavel account admit OPERATOR --add NAME. To turn one away: gavel keys revoke NAME",
			firstNames(u.Strangers, int(u.StrangerCount), shownStrangers)))
	}
	if u.GetCustomerCount() > 0 {
		lines = append(lines, "customers, who cannot use private pools: "+firstNames(u.Customers, int(u.CustomerCount), shownCustomers))
	}
	for _, w := range u.GetWorkers() {
		lines = append(lines, unlistedWorker(w))
	}
	return lines
}

// unlistedWorker returns a warning about a worker that is missing from its operator's key list, with the commands that
// fix this.
func unlistedWorker(w *gavelv1.UnlistedWorker) string {
	return fmt.Sprintf("operator %s does not list its worker %s, which works now but cannot restart. To keep it: gavel account admit %[1]s --add %[2]s. To take it out: gavel worker remove %[2]s", w.Operator, w.Name)
}

// firstNames joins a limited number of names with commas, and appends "and N more" for the rest. all is the total
// count, which may exceed len(names), and most is the limit.
func firstNames(names []string, all, maximum int) string {
	shown := names[:min(len(names), maximum)]
	text := strings.Join(shown, ", ")
	if more := all - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
