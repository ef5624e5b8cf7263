//go:build linux

package cluster

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/internal/recovery"
	"gavel/raftfsm/escrow"
)

// shownCustomers limits the names of customers in the text, because anybody can open an account.
const shownCustomers = 100

// printAccess prints whom a recovered farm lets in.
func printAccess(term *cli.Terminal, a *recovery.Access) {
	term.Print("\nthe farm lets in:")
	term.Print("  the admin's key %s", a.AdminKey)
	printMembers(term, a.Members)
	if more := len(a.Customers) - shownCustomers; more > 0 {
		term.Print("  customers: %s and %d more (gavel account lists all)", strings.Join(a.Customers[:shownCustomers], ", "), more)
	} else if len(a.Customers) > 0 {
		term.Print("  customers: %s", strings.Join(a.Customers, ", "))
	}
	if a.Open {
		term.Print("  anybody who opens an account, as a customer")
	}
	for _, t := range a.Tokens {
		term.Print("  token %s of %s (%s), until %s", cmp.Or(t.Name, "without a name"), t.Owner, shortid.OfHex(t.ID), t.Until.Format(time.RFC3339))
	}
	if len(a.Tokens) == 0 {
		term.Print("  no token")
	}
	for _, r := range a.CIRules {
		term.Print("  CI rule %s: jobs of %s, for which %s pays", r.Name, r.Repository, r.Payer)
	}
	if len(a.CIRules) == 0 {
		term.Print("  no CI rule")
	}
	for _, v := range a.Invitations {
		term.Print("  reusable invitation %s for workers of %s, until %s. Its record is %s", shortid.OfHex(v.ID), v.Operator, v.Until.Format(time.RFC3339), v.Record)
	}
	term.Print("  any unexpired invitation of that admin's key that the kept log has not seen used or revoked. gavel cluster invite --list shows those that the kept log has")
}

func printMembers(term *cli.Terminal, members []recovery.Member) {
	groups := map[string][]string{}
	for _, m := range members {
		name := m.Name
		if m.Role != escrow.Requester.String() {
			name = fmt.Sprintf("%s (%s)", m.Name, m.Role)
		}
		groups[m.Operator] = append(groups[m.Operator], name)
	}
	for _, operator := range slices.Sorted(maps.Keys(groups)) {
		term.Print("  members of %s: %s", cmp.Or(operator, "no operator"), strings.Join(groups[operator], ", "))
	}
}

// printLost prints the lost changes that the export shows, and names those that it cannot show.
func printLost(term *cli.Terminal, r *recovery.Report) {
	if r.Log == nil {
		term.Print("\nany later drop, revocation, replaced key or withdrawn result is undone. Read the list above, and repeat those changes")
		term.Print("they are not listed, because no newer export of the log was given with --log")
	} else {
		printExportEnd(term, r)
		printChanges(term, r)
		term.Print("not compared: new accounts, workers, tokens and CI rules; credits; refuted direct answers; the farm's rules and settings")
	}
	term.Print("the log does not record removed images, allowed registries, withdrawn uploads or configuration files: check them yourself\n")
}

func printExportEnd(term *cli.Terminal, r *recovery.Report) {
	term.Print("\nthe export passed its audit. It ends at entry %d, at %s, and later changes are unknown", r.Log.Entry, r.Log.Until.Format(time.RFC3339))
	if r.Log.Unreplayed > 0 {
		term.Print("warning: the export lacks the entries of its last %s. Those show changes of keys and withdrawn results, but no drops or other removals",
			plural.Of(r.Log.Unreplayed, "leaf", "leaves"))
	}
	if r.Log.Entry < r.Entry {
		term.Print("warning: its entries end before the kept log does, so it was not checked that both have the same history")
	}
}

func printChanges(term *cli.Terminal, r *recovery.Report) {
	if len(r.Log.Lost) == 0 {
		term.Print("it shows no lost removal, change of a key or withdrawal")
		return
	}
	// Lines are wrapped only for a file that is a terminal. A wrapped command could not be copied.
	unwrapped := &cli.Terminal{Out: struct{ io.Writer }{term.Out}, Err: term.Err}
	term.Print("it shows %s. As soon as the farm runs, type these commands here, in this order:", plural.Of(len(r.Log.Lost), "lost change", "lost changes"))
	for _, change := range r.Log.Lost {
		term.Print("  %s", change.What)
		for _, command := range change.Commands {
			unwrapped.Print("    %s", command)
		}
		if change.Note != "" {
			term.Print("    note: %s", change.Note)
		}
	}
}
