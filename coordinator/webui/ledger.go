package webui

import (
	"cmp"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
)

// ledgerSums holds the ledger's accounts, and the totals of its columns.
type ledgerSums struct {
	*gavelv1.AccountsResponse
	Listed                 listPart[*gavelv1.Account]
	Available, Held, Stake int64
	largestStake           int64
}

// Balanced reports whether the accounts' total equals the credits that were minted minus those that were burned.
func (l *ledgerSums) Balanced() bool { return l.Total == l.Minted-l.Burned }

// Bar returns a stake as a percentage of the largest stake.
func (l *ledgerSums) Bar(stake int64) int64 { return scaled(stake, l.largestStake, 100) }

// ledgerPage shows every account, those with the largest stakes first.
func (w *Window) ledgerPage(v *visit) (*view, error) {
	all, err := w.Farm.Accounts(v.Context(), &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, err
	}
	l := &ledgerSums{AccountsResponse: all}
	for _, a := range all.Accounts {
		l.Available, l.Held, l.Stake, l.largestStake = l.Available+a.Available, l.Held+a.Held, l.Stake+a.Stake, max(l.largestStake, a.Stake)
	}
	slices.SortStableFunc(all.Accounts, func(a, b *gavelv1.Account) int {
		return cmp.Or(cmp.Compare(b.Stake, a.Stake), cmp.Compare(a.Role, b.Role), cmp.Compare(a.Name, b.Name))
	})
	l.Listed = partOf(v, all.Accounts, listRows)
	return &view{Template: "ledger", Title: "The ledger", Tab: "Market", Data: l}, nil
}
