// Package cases solves one case of the market, written as JSON in the format of
// testdata/market.json, with the farm's own rules. It implements no rule itself: it translates
// each kind of case for raftfsm/auction, raftfsm/draw or the laboratory, and translates their
// answer into the format of the case's expect. If a rule refuses a case, so does this package,
// with a code and a sentence. No case can make it panic or run for long.
package cases

import (
	"encoding/json"
	"strings"

	"gavel/internal/base/userinput"
	"gavel/raftfsm/escrow"
)

// Case is one market problem in JSON, such as an auction with its bids. Rule determines which fields are used; the
// others are ignored.
type Case struct {
	ID     string          `json:"id"`
	Rule   string          `json:"rule"`
	Source string          `json:"source"`
	Note   string          `json:"note"`
	Expect json.RawMessage `json:"expect"`
	Float  bool            `json:"float"`
	// Tolerance is the absolute difference by which a laboratory case's floats may differ from the expected values.
	Tolerance float64 `json:"tolerance"`

	Sellers []Bid           `json:"seller_bids"`
	Buyers  []Bid           `json:"buyer_bids"`
	Reserve *escrow.Credits `json:"reserve"`
	Cap     *escrow.Credits `json:"cap"`
	Floor   *escrow.Credits `json:"floor"`

	// The following fields are for score auctions whose payment depends on the realised result.
	Realized    outcome                   `json:"realized"`
	FailureCap  *escrow.Credits           `json:"c_l"`
	Reported    map[string]escrow.Credits `json:"reported_scores"`
	WinnerValue *escrow.Credits           `json:"winner_value"`
	WinnerCost  *escrow.Credits           `json:"winner_cost"`

	// The following fields are for auctions of several units.
	Units   *uint64 `json:"units"`
	Pricing string  `json:"pricing"` // absent is vcg
	Slots   *uint64 `json:"slots"`
	Supply  *uint64 `json:"supply"`
	Builds  []Bid   `json:"builds"` // different builds: id, and price as the reserve of each

	// The following fields are for candle auctions.
	Periods *uint8 `json:"periods"`
	Held    []held `json:"held"`
	Offer   *held  `json:"bid"`

	// The following fields are for lotteries.
	Tickets []Tickets `json:"tickets"`
	Draws   *int      `json:"draws"` // absent is 1

	// The following fields are for odds and stakes.
	N         int             `json:"N"`
	C         int             `json:"c"`
	K         int             `json:"k"`
	Panel     *int            `json:"panel"` // absent is the farm's size
	R         *escrow.Credits `json:"R"`
	X         *escrow.Credits `json:"X"`
	SamplePPM *uint64         `json:"sample_ppm"` // absent is every build
	Rows      []OddsRow       `json:"rows"`

	// The following fields are for random draws.
	SeedHex string `json:"seed_hex"`

	// The following fields are for laboratory cases. Their amounts are in credits.
	Values       []float64 `json:"values"`
	Bids         []float64 `json:"bids"`
	Alpha        *float64  `json:"alpha"`
	Eps          *float64  `json:"eps"`
	Many         int       `json:"n"`
	V            *float64  `json:"V"`
	VMax         *float64  `json:"Vmax"`
	Pool         *float64  `json:"pool"`
	Improvements *float64  `json:"improvements"`
	Own          *float64  `json:"own"`
	Reserved     *float64  `json:"reserved"`    // pool, under the document's name
	Improvement  *float64  `json:"improvement"` // own, under the document's name
}

// Result is the solution of a case, in the same format as the case's field "expect".
type Result map[string]any

// Clear solves a case with the rule that it names. Errors are of type *Refusal.
func Clear(c *Case) (Result, error) {
	if c.Rule == "" {
		return nil, refuse("malformed", "the case has no rule: want one of %s", ruleNames())
	}
	rule := Rules[userinput.Word(c.Rule)]
	if rule == nil {
		return nil, refuse("unknown-rule", "there is no rule %q: want one of %s%s", c.Rule, ruleNames(), userinput.Meant(c.Rule, strings.Split(ruleNames(), ", ")))
	}
	r, err := rule.clear(c)
	if err != nil {
		return nil, RefusalOf(err)
	}
	return r, nil
}
