package webui

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

// payments is the data for the chart of one build's transfers of credits.
type payments struct {
	Held     int64     // what the requester put into escrow
	Paid     []payment // by escrow
	Returned payment   // to the requester; its amount is 0 if nothing returned
	Others   []payment // by anybody else, such as a slashed worker
	Unlisted int
	Fines    []display.Fine // the causes of those among Others that are fines
}

// payment groups the transfers that have the same payer, purpose and amount.
type payment struct {
	Purpose, From string
	To            []string
	Amount        int64 // of each
	Width         int64 // of all, as a percentage of what escrow has paid; 0 for no bar
}

// paymentsOf groups the transfers of a build that the user may see, by payer and purpose.
func paymentsOf(view *gavelv1.Build) *payments {
	p := &payments{}
	for _, t := range view.Transfers {
		switch {
		case t.Purpose == "escrow":
			p.Held += t.Amount
		case t.From != display.EscrowName:
			p.Others = withTransfer(p.Others, t)
		case t.Purpose == "refund":
			p.Returned = payment{To: []string{t.To}, Amount: t.Amount}
		default:
			p.Paid = withTransfer(p.Paid, t)
		}
	}
	slices.SortStableFunc(p.Paid, func(x, y payment) int { return x.rank() - y.rank() })
	for i := range p.Paid { // most of the escrow of a short build returns, so a share of the escrow would be invisible
		p.Paid[i].scale(p.Held - p.Returned.Amount)
	}
	p.Others, p.Unlisted = firstRows(p.Others)
	p.Fines, _ = firstRows(display.Fines(view))
	return p
}

func withTransfer(list []payment, t *gavelv1.Transfer) []payment {
	for i := range list {
		if p := &list[i]; p.Purpose == t.Purpose && p.From == t.From && p.Amount == t.Amount && len(p.To) < maxPayeesInRow {
			p.To = append(p.To, t.To)
			return list
		}
	}
	return append(list, payment{Purpose: t.Purpose, From: t.From, To: []string{t.To}, Amount: t.Amount})
}

// OnePayer returns the name of the account that made all payments in p.Others, or "" if several accounts did.
func (p *payments) OnePayer() string {
	if len(p.Others) == 0 || slices.ContainsFunc(p.Others, func(o payment) bool { return o.From != p.Others[0].From }) {
		return ""
	}
	return p.Others[0].From
}

// rank returns the sort key of a payment, which puts the builder's price before the fees.
func (p payment) rank() int {
	if p.Purpose == "price" {
		return 0
	}
	return 1
}

func (p *payment) scale(spent int64) { p.Width = max(1, scaled(p.Amount*int64(len(p.To)), spent, 100)) }
