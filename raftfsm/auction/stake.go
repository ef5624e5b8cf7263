package auction

import (
	"errors"
	"fmt"
	"math/big"

	"gavel/raftfsm/escrow"
)

// PPM is a probability of 1, in parts per million.
const PPM = 1_000_000

// ErrNoStake is returned if no finite stake makes forgery unprofitable, because the
// panel never convicts or builds are never sampled.
var ErrNoStake = errors.New("no stake is high enough to make forgery unprofitable: draw more validators from more domains, or raise the sampling rate")

// Odds are the exact probabilities of the ways in which a forged build can end, if some of the independent parties
// (domains) collude. They sum to 1.
type Odds struct {
	PAll   *big.Rat // all first-round validators collude, and confirm the forgery
	PFlip  *big.Rat // not PAll, and at least two thirds of the panel collude: the panel acquits the forger and convicts honest workers
	PSlash *big.Rat // not PAll, and at least two thirds of the panel are honest: the panel convicts the forger
	PSplit *big.Rat // all other cases: the panel reaches no decision
}

// counts holds the odds as integers. total is the number of ways to draw k validators and then the panel.
// Each other field counts the draws that lead to one of the outcomes in Odds.
type counts struct {
	all, flip, slash, split, total *big.Int
}

// PanelSize returns how many workers judge a dispute, for a build with k validators that are drawn from n independent
// parties. That is the largest odd number up to min(2k+1, n−k). If that is less than 3, the result is 0: there is no
// panel, and nobody decides between results that differ.
func PanelSize(n, k int) int {
	size := min(2*k+1, n-k)
	if size%2 == 0 {
		size--
	}
	if size < 3 {
		return 0
	}
	return size
}

// OddsOf computes the odds for n eligible domains, of which c collude. n does not include the winner's
// domain. First k validators are drawn, and then a panel from the rest.   The distribution is
// hypergeometric over both draws. A decision needs two thirds of the panel (3·count ≥ 2·panel). With a
// panel of 0 nobody is convicted, and all probability outside PAll goes to PSplit.
func OddsOf(n, c, k, panel int) (Odds, error) {
	w, err := countWays(n, c, k, panel)
	if err != nil {
		return Odds{}, fmt.Errorf("computing odds: %w", err)
	}
	return Odds{
		PAll:   new(big.Rat).SetFrac(w.all, w.total),
		PFlip:  new(big.Rat).SetFrac(w.flip, w.total),
		PSlash: new(big.Rat).SetFrac(w.slash, w.total),
		PSplit: new(big.Rat).SetFrac(w.split, w.total),
	}, nil
}

func countWays(n, c, k, panel int) (counts, error) {
	if k < 1 || k > MaxValidators || n < k || n > MaxDomains || c < 0 || c > n ||
		panel < 0 || panel > n-k || panel > 2*k+1 {
		return counts{}, fmt.Errorf("%w: a number is out of range: %d domains, %d colluding, %d validators, panel of %d", ErrRefused, n, c, k, panel)
	}
	w := counts{all: new(big.Int), flip: new(big.Int), slash: new(big.Int), split: new(big.Int)}
	seatsColluding, seatsHonest := binomials(c, k), binomials(n-c, k)
	panelTotal := new(big.Int).Binomial(int64(n-k), int64(panel))
	w.total = new(big.Int).Binomial(int64(n), int64(k))
	w.total.Mul(w.total, panelTotal)
	for j := 0; j <= k; j++ { // j is the number of colluders in the first k seats
		seats := new(big.Int).Mul(seatsColluding[j], seatsHonest[k-j])
		if j == k {
			w.all.Mul(seats, panelTotal)
			break
		}
		if seats.Sign() == 0 {
			continue
		}
		colluding, honest := binomials(c-j, panel), binomials(n-c-(k-j), panel)
		for i := 0; i <= panel; i++ { // i is the number of colluders on the panel
			ways := new(big.Int).Mul(colluding[i], honest[panel-i])
			ways.Mul(ways, seats)
			end := w.split
			switch {
			case panel > 0 && 3*i >= 2*panel:
				end = w.flip
			case panel > 0 && 3*(panel-i) >= 2*panel:
				end = w.slash
			}
			end.Add(end, ways)
		}
	}
	return w, nil
}

// binomials returns C(n, 0) … C(n, upTo), for n ≥ 0.
func binomials(n, upTo int) []*big.Int {
	row := make([]*big.Int, upTo+1)
	row[0] = big.NewInt(1)
	for i := 1; i <= upTo; i++ {
		row[i] = new(big.Int)
		if i <= n {
			row[i].Mul(row[i-1], big.NewInt(int64(n-i+1)))
			row[i].Quo(row[i], big.NewInt(int64(i)))
		}
	}
	return row
}

// Stake returns the stake S at which a forger's expected loss is twice its expected gain. The k validators, and then
// the panel that judges a dispute, are drawn from n independent parties, of which c collude.
//
// In the formula, R is the build's maximum price (the argument `reserve`), and G = R + valueAtRisk. The chance that the
// build is validated is a = samplePPM / PPM. The probabilities P are the fields of [Odds].
//
//	S = max(R, ⌈2·(G·(1 − a + a·(P_all + P_flip)) + a·R·P_split) / (a·P_slash)⌉).
//
// If both amounts are 0, as in a private pool, S is R and so 0. The error is ErrNoStake
// if a forger is never convicted, and escrow.ErrOverflow if S is out of range.
func Stake(n, c, k, panel int, reserve, valueAtRisk escrow.Credits, samplePPM uint64) (escrow.Credits, error) {
	s, err := Deterrent(n, c, k, panel, reserve, valueAtRisk, samplePPM)
	if err != nil {
		return 0, err
	}
	return max(reserve, s), nil
}

// Deterrent returns the penalty at which a forger's expected loss is twice its expected gain. It is the formula of
// [Stake] with the builder's price in place of the reserve. Unlike the result of Stake, the penalty may be lower than
// that price.
func Deterrent(n, c, k, panel int, price, valueAtRisk escrow.Credits, samplePPM uint64) (escrow.Credits, error) {
	gain, err := price.Add(valueAtRisk)
	if err != nil {
		return 0, fmt.Errorf("computing stake: %w", err)
	}
	if price < 0 || valueAtRisk < 0 || samplePPM > PPM {
		return 0, fmt.Errorf("computing stake: %w: a value is out of range: reserve price %v, value at risk %v, sampling rate %d ppm", ErrRefused, price, valueAtRisk, samplePPM)
	}
	w, err := countWays(n, c, k, panel)
	if err != nil {
		return 0, fmt.Errorf("computing stake: %w", err)
	}
	if gain == 0 {
		return 0, nil
	}
	if w.slash.Sign() == 0 || samplePPM == 0 {
		return 0, fmt.Errorf("computing stake: %w", ErrNoStake)
	}
	// All terms are multiplied by PPM · total, so that integers suffice.
	rate := new(big.Int).SetUint64(samplePPM)
	unpunished := new(big.Int).Add(w.all, w.flip)
	unpunished.Mul(unpunished, rate)
	unpunished.Add(unpunished, new(big.Int).Mul(big.NewInt(int64(PPM-samplePPM)), w.total))
	loss := new(big.Int).Mul(big.NewInt(int64(gain)), unpunished)
	split := new(big.Int).Mul(big.NewInt(int64(price)), w.split)
	loss.Add(loss, split.Mul(split, rate))
	loss.Lsh(loss, 1)
	stake, remainder := new(big.Int).QuoRem(loss, rate.Mul(rate, w.slash), new(big.Int))
	if remainder.Sign() > 0 {
		stake.Add(stake, big.NewInt(1))
	}
	if stake.Cmp(big.NewInt(int64(escrow.MaxCredits))) > 0 {
		return 0, fmt.Errorf("computing stake: %w", escrow.ErrOverflow)
	}
	return escrow.Credits(stake.Int64()), nil
}

// Colluders returns ⌈γ·m⌉, which is how many of m domains are assumed to collude. γ is gammaPPM parts per
// million. The result is at most m.
func Colluders(gammaPPM uint64, m int) int {
	if m <= 0 {
		return 0
	}
	gammaPPM = min(gammaPPM, PPM)
	whole, part := uint64(m)/PPM, uint64(m)%PPM // split m so that the products with gammaPPM cannot overflow
	return int(whole*gammaPPM + (part*gammaPPM+PPM-1)/PPM)
}

// AllColluding returns C(c, k) / C(m, k). That is the probability that all k
// validators collude, if they are drawn from m domains of which c collude. If m is
// less than k, or k exceeds MaxValidators, it returns the cautious answer 1.
func AllColluding(c, k, m int) *big.Rat {
	if k < 1 || k > MaxValidators || m < k || c >= m {
		return big.NewRat(1, 1)
	}
	ways := new(big.Int).Binomial(int64(max(c, 0)), int64(k))
	return new(big.Rat).SetFrac(ways, new(big.Int).Binomial(int64(m), int64(k)))
}

// AcceptableOdds reports whether the chance that all k validators collude is at most pMaxPPM parts per million. The
// validators are drawn from m independent parties, of which c collude, so that chance is C(c, k) / C(m, k).
func AcceptableOdds(c, k, m int, pMaxPPM uint64) bool {
	bound := new(big.Rat).SetFrac(new(big.Int).SetUint64(pMaxPPM), big.NewInt(PPM))
	return AllColluding(c, k, m).Cmp(bound) <= 0
}
