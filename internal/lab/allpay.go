package lab

import "math"

// solveAllPayAuction solves the auction in which the highest bid wins and every bidder pays its bid. The equilibrium is
// mixed (Baye, Kovenock, de Vries, Econ. Theory 1996).
//
// Let V be the top value, v the second value, and k the number of bidders with value v. For x in [0, v], each of these
// k bidders bids at most x with probability G(x) = ((V−v+x)/V)^(1/k), and the top bidder with probability F(x) =
// (x/v)·G(x)^(1−k). All other bidders bid 0. The top bidder earns V−v, and the others earn nothing. With k = 1, F
// is uniform and G has an atom at 0. With V = v, all k+1 bidders play alike.
func solveAllPayAuction(g *Game) (*Outcome, error) {
	if len(g.Values) == 1 {
		return alone(g), nil
	}
	out := newOutcome(len(g.Values))
	out.Pure = false
	m := newAllPayMix(g.Values)
	for _, i := range m.seconds {
		// Each of them expects to win as much as it expects to pay.
		out.Allocations[i], out.Bids[i] = m.spends/m.second, m.spends
	}
	chance := 1 - float64(len(m.seconds))*m.spends/m.second
	out.Allocations[m.leader], out.Bids[m.leader] = chance, math.Max(0, chance*m.top-(m.top-m.second))
	out.Utilities[m.leader] = m.top - m.second
	copy(out.Payments, out.Bids)
	out.Note = "mixed: bids and chances are expected values; bidders with equal values play alike"
	if len(m.seconds) > 1 && m.top > m.second {
		out.Note += ", though with several second values other equilibria leave some of them out and raise other revenue"
	}
	return out, nil
}

// allPayMix is the mixed equilibrium.
type allPayMix struct {
	top, second float64 // V and v
	leader      int     // index of the top value
	seconds     []int   // indexes of the bidders with the second value
	spends      float64 // average bid of each of the seconds
}

func newAllPayMix(values []float64) *allPayMix {
	order := ranked(values, false)
	m := &allPayMix{top: values[order[0]], second: values[order[1]], leader: order[0]}
	for _, i := range order[1:] {
		if values[i] == m.second {
			m.seconds = append(m.seconds, i)
		}
	}
	// ∫(1 − G) over [0, v] = v − V·(1 − (1−t)^q)/q, where t = v/V, q = 1 + 1/k.
	t, q := m.second/m.top, 1+1/float64(len(m.seconds))
	m.spends = math.Max(0, m.second+m.top*math.Expm1(q*math.Log1p(-t))/q)
	return m
}
