package cases

import (
	"encoding/json"
	"math/big"

	"gavel/raftfsm/auction"
)

// OddsRow asks for the chance that all K domains drawn from N collude, if C of the N do.
type OddsRow struct {
	N int `json:"N"`
	C int `json:"c"`
	K int `json:"k"`
	// The following fields are the expected values in the rows of test vectors. Compare reads them.
	Numerator   json.RawMessage `json:"all_colluding_numerator,omitempty"`
	Denominator json.RawMessage `json:"denominator,omitempty"`
	PPMFloor    json.RawMessage `json:"ppm_floor,omitempty"`
}

// maxOddsRows limits the rows of one case. Each takes milliseconds at the limits.
const maxOddsRows = 1000

// Fraction returns a chance as [numerator, denominator], in lowest terms.
func Fraction(r *big.Rat) []any { return []any{number(r.Num()), number(r.Denom())} }

// number returns an integer of any size as a JSON number.
func number(n *big.Int) json.Number { return json.Number(n.String()) }

// odds returns, for each row, the chance that all drawn validators collude.
func odds(c *Case) (Result, error) {
	rows := c.Rows
	if rows == nil {
		rows = []OddsRow{{N: c.N, C: c.C, K: c.K}}
	}
	if len(rows) < 1 || len(rows) > maxOddsRows {
		return nil, refuse("out-of-range", "%d rows: want 1 to %d", len(rows), maxOddsRows)
	}
	out := make([]Result, len(rows))
	for i, row := range rows {
		r, err := AllColluding(row.N, row.C, row.K)
		if err != nil {
			return nil, err
		}
		out[i] = r
	}
	return Result{"rows": out}, nil
}

// AllColluding returns the chance that all k validators drawn from n domains collude, if c domains
// do: C(c, k) / C(n, k), not reduced, and in ppm rounded down.
func AllColluding(n, c, k int) (Result, error) {
	if _, err := OddsOf(n, c, k, 0); err != nil {
		return nil, err
	}
	numerator := new(big.Int).Binomial(int64(c), int64(k))
	denominator := new(big.Int).Binomial(int64(n), int64(k))
	p := auction.AllColluding(c, k, n)
	ppm := new(big.Int).Mul(p.Num(), big.NewInt(auction.PPM))
	ppm.Quo(ppm, p.Denom())
	return Result{"N": n, "c": c, "k": k, "all_colluding_numerator": number(numerator), "denominator": number(denominator), "ppm_floor": number(ppm)}, nil
}

// OddsOf returns the exact probability of each outcome of a forged build. There are n parties, of which c collude, and
// k of the n are drawn as validators. It refuses numbers for which no such draw is possible.
//
// panel is the number of further workers that are drawn if the results differ. It must be odd, as on the farm, or 0 for
// none.
func OddsOf(n, c, k, panel int) (auction.Odds, error) {
	if panel > 0 && panel%2 == 0 {
		return auction.Odds{}, refuse("out-of-range", "the panel has %d members, but it must have an odd number to avoid ties; with these numbers a farm uses a panel of %d", panel, auction.PanelSize(n, k))
	}
	o, err := auction.OddsOf(n, c, k, panel)
	if err != nil {
		return o, refuse("out-of-range", "a number is out of range in N = %d independent parties, c = %d colluding, k = %d validators, a panel of %d: N must be 1 to %d, c must be 0 to N, k must be 1 to min(N, %d), and the panel must be 0 to min(2k+1, N-k)", n, c, k, panel, auction.MaxDomains, auction.MaxValidators)
	}
	return o, nil
}

// stake returns the stake that makes a forgery unprofitable.
func stake(c *Case) (Result, error) {
	reserve, err := requiredAmount(c.R, "R")
	if err != nil {
		return nil, err
	}
	risk, err := requiredAmount(c.X, "X")
	if err != nil {
		return nil, err
	}
	panel := auction.PanelSize(c.N, c.K)
	if c.Panel != nil {
		panel = *c.Panel
	}
	rate := uint64(auction.PPM)
	if c.SamplePPM != nil {
		rate = *c.SamplePPM
	}
	o, err := OddsOf(c.N, c.C, c.K, panel)
	if err != nil {
		return nil, err
	}
	s, err := auction.Stake(c.N, c.C, c.K, panel, reserve, risk, rate)
	if err != nil {
		return nil, err
	}
	return Result{"stake": s, "panel": panel, "p_all": Fraction(o.PAll), "p_flip": Fraction(o.PFlip), "p_slash": Fraction(o.PSlash), "p_split": Fraction(o.PSplit)}, nil
}
