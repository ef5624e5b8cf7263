package auction

import (
	"fmt"
	"slices"
	"strings"
)

// Pricing is a rule by which winners of a multi-unit reverse auction are paid.
// Numbers are append-only.
type Pricing uint8

// These are the pricing rules. The list below says which strategy each rule rewards. The findings come
// from a search of all small markets and 10⁵ random ones (truth_test.go, sybil_test.go). They assume that
// a bidder's units all have the same cost, and that the bidder offers no more units than it can supply.
//
//   - vcg rewards the true price and capacity. A different price, less capacity or
//     a split over several names never earns more. It also rewards merging: two
//     bidders with equal costs earn at least as much together. So an operator with
//     several machines should ask under one name, and a cartel gains.
//   - uniform rewards the true price for one unit, like vcg. A bidder with more units
//     gains by withholding the unit that would set its price, with one name or two.
//   - uniform-last, gsp and first reward asking for more than the cost.
//
// All rules except vcg price units regardless of who offers them. Under those rules, splitting units over
// several names at one price earns the same as using one name. Splitting them at different prices earns no
// more than the best single ask. A second name helps only in a tie with other bidders, where it gives a
// second chance to come first. Under vcg that chance is worth 0 to a truthful bidder.
const (
	PricingVCG         Pricing = 1 // Clarke (1971): the purchase's cost without the winner, minus the other winners' cost
	PricingUniform     Pricing = 2 // the price of the cheapest unit that is not bought, which may be the winner's own
	PricingUniformLast Pricing = 3 // the last winning unit's price
	PricingGSP         Pricing = 4 // each unit is paid the price of the next one in order
	PricingFirst       Pricing = 5 // each unit is paid its own price
)

var pricingNames = [...]string{PricingVCG: "vcg", PricingUniform: "uniform", PricingUniformLast: "uniform-last", PricingGSP: "gsp", PricingFirst: "first"}

// PricingLast is the newest rule. It changes when a rule is added to pricingNames.
const PricingLast = Pricing(len(pricingNames) - 1)

// PricingNames returns the names of all rules.
func PricingNames() []string { return slices.Clone(pricingNames[PricingVCG:]) }

func (p Pricing) String() string {
	if p.Valid() {
		return pricingNames[p]
	}
	return fmt.Sprintf("pricing-%d", uint8(p))
}

// Valid reports whether p is a known pricing rule.
func (p Pricing) Valid() bool { return PricingVCG <= p && p <= PricingLast }

// ParsePricing parses a pricing rule's name.
func ParsePricing(text string) (Pricing, error) {
	for p := PricingVCG; p <= PricingLast; p++ {
		if text == p.String() {
			return p, nil
		}
	}
	return 0, fmt.Errorf("pricing rule %q: %w: want %s", text, ErrRefused, strings.Join(PricingNames(), ", "))
}
