package builds

import (
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/escrow"
)

// writeBill prints the bill of a build in a pool that pays by time: the pay for each run, the other payments, and the
// cost of the request's earlier tries.
func (r reportPrinter) writeBill(term *cli.Terminal) {
	if r.Bill == nil {
		r.writeCost(term)
		return
	}
	switch {
	case len(r.Bill.Lines) > 0:
		term.Print("  the bill, as rate × cores × (time + the pool's fixed part):")
	case len(r.Bill.Others)+len(r.Replaces) > 0:
		term.Print("  the bill:")
	default:
		return
	}
	for _, l := range r.Bill.Lines {
		term.Print("    %-9s %s: %s", l.Role, l.Worker, r.Bill.Product(l))
		if l.Role == "builder" && r.Bill.Builder != nil {
			term.Print("    %-9s %s", "", r.Bill.Builder)
		}
	}
	total := r.Bill.Total
	for _, other := range r.Bill.Others {
		term.Print("    other     %s: %s", other.Text(), escrow.Credits(other.Amount))
	}
	for _, try := range r.Replaces {
		if try.Overview == nil || try.Overview.Cost == nil {
			continue
		}
		word := "earlier"
		if try.Stopped() {
			word = "stopped"
		}
		term.Print("    %-9s build %s: %s", word, client.ShortID(try.Build), escrow.Credits(*try.Overview.Cost))
		total += *try.Overview.Cost
	}
	term.Print("    total     %s credits", escrow.Credits(total))
}

// writeCost prints the cost of a request whose pool has no itemised bill.
func (r reportPrinter) writeCost(term *cli.Terminal) {
	if r.Overview == nil || r.Overview.Cost == nil || r.Payment == nil || *r.Overview.Cost <= 0 {
		return
	}
	cost, builder := escrow.Credits(*r.Overview.Cost), escrow.Credits(max(0, *r.Payment))
	rest := "the validators and other fees"
	if len(r.Replaces) > 0 {
		rest = "the validators, other fees and earlier tries"
	}
	term.Print("  it cost %s credits: %s for the builder, and %s for %s", cost, builder, cost-builder, rest)
}
