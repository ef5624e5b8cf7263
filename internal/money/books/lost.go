package books

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/internal/money/bank"
	"gavel/raftfsm/build"
)

// maxNumber is how far the number of a payout is looked for. That takes about a second.
const maxNumber = 1 << 20

// LostPayouts reads a bank's table of the payouts that it has paid. A reference is a hash of account and
// number, so a line with a wrong account or of another farm is an error.
func LostPayouts(table []byte, cluster build.ID, accounts map[string]build.ID) (lost []build.LostPayout, _ error) {
	paid, err := bank.ReadPayments(table)
	if err != nil {
		return nil, err
	}
	if len(paid) > build.MaxLostPayouts {
		return nil, fmt.Errorf("the list has %d payouts, but the limit is %d: book the older ones first, with --more", len(paid), build.MaxLostPayouts)
	}
	for _, p := range paid {
		account, known := accounts[p.Account]
		if !known {
			return nil, fmt.Errorf("payout %s: the farm has no account %q. Open the account again with the same key", p.Reference, p.Account)
		}
		m := build.Spend{Number: 1}
		for build.PayoutReference(m.Movement(cluster, account)) != p.Reference {
			if m.Number++; m.Number > maxNumber {
				return nil, fmt.Errorf("the reference %s does not match any payout of %s in this farm", p.Reference, p.Account)
			}
		}
		lost = append(lost, build.LostPayout{Account: account, Number: m.Number, Amount: p.Amount})
	}
	slices.SortStableFunc(lost, func(a, b build.LostPayout) int { return cmp.Compare(a.Number, b.Number) })
	return lost, nil
}
