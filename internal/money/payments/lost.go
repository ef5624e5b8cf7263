package payments

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/money/bank"
	"gavel/raftfsm/build"
)

const (
	// maxNumber is the highest payout number that is tried when searching for a payout's reference. Trying all takes about
	// a second.
	maxNumber = 1 << 20
	// mistypedNumbers limits the search for the real account behind a payout whose account name is unknown, and may be
	// mistyped. For each account of the farm, the payout's bank reference is compared with those of the account's payouts 1
	// to mistypedNumbers.
	mistypedNumbers = 1 << 10
)

// LostPayouts parses a bank's table of the payouts that it has made. The treasurer uses it to enter these payouts again
// after the farm was recovered from an earlier state.
//
// Each line has a payment reference, which is a hash of the farm, the account and the payout's sequence number.
// LostPayouts finds that number by trying each in turn. So a line with a wrong account, or from another farm, is an
// error. Lines that name an account which the farm does not have are returned in the list `strangers`.
func LostPayouts(table []byte, cluster build.ID, accounts map[string]build.ID) (lost []build.LostPayout, strangers []build.StrangerPayout, _ error) {
	paid, err := bank.ReadPayments(table)
	if err != nil {
		return nil, nil, err
	}
	if len(paid) > build.MaxLostPayouts {
		return nil, nil, fmt.Errorf("the list has %d payouts, but the limit is %d: book the older ones first, with --more", len(paid), build.MaxLostPayouts)
	}
	for _, p := range paid {
		account, known := accounts[p.Account]
		if !known {
			strangers = append(strangers, build.StrangerPayout{Name: p.Account, Reference: p.Reference, Amount: p.Amount})
			continue
		}
		number := uint64(1)
		for referenceOf(cluster, account, number) != p.Reference {
			if number++; number > maxNumber {
				return nil, nil, fmt.Errorf("the reference %s does not match any payout of %s in this farm. If an earlier account of that name was paid, write a name that the farm does not have", p.Reference, p.Account)
			}
		}
		lost = append(lost, build.LostPayout{Account: account, Number: number, Amount: p.Amount})
	}
	slices.SortStableFunc(lost, func(a, b build.LostPayout) int { return cmp.Compare(a.Number, b.Number) })
	return lost, strangers, checkStrangers(strangers, cluster, accounts)
}

// checkStrangers returns an error if a payout with an unknown account name really belongs to an account of the farm,
// under a mistyped or former name. That account could otherwise be paid twice.
func checkStrangers(strangers []build.StrangerPayout, cluster build.ID, accounts map[string]build.ID) error {
	if len(strangers) == 0 {
		return nil
	}
	names := map[string]string{}
	for _, p := range strangers {
		if len(p.Reference) != len(referenceOf(cluster, cluster, 1)) || !strings.HasPrefix(p.Reference, "gv") {
			return fmt.Errorf("%q is not the reference of a payout, and the farm has no account %q", p.Reference, p.Name)
		}
		names[p.Reference] = p.Name
	}
	for _, name := range slices.Sorted(maps.Keys(accounts)) {
		for number := uint64(1); number <= mistypedNumbers; number++ {
			if reference := referenceOf(cluster, accounts[name], number); names[reference] != "" {
				return fmt.Errorf("payout %s belongs to the account %s, not to %q: correct its line", reference, name, names[reference])
			}
		}
	}
	return nil
}

func referenceOf(cluster, account build.ID, number uint64) string {
	return build.PayoutReference((&build.Spend{Number: number}).Movement(cluster, account))
}
