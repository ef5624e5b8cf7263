package lab

import "math"

// Estimate is a mean over rounds with its 95 % confidence interval, by the normal
// approximation.
type Estimate struct {
	Mean float64 `json:"mean"`
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// normal975 is the 97.5 % quantile of the standard normal distribution.
const normal975 = 1.959963984540054

// moments is a running mean and sum of squared deviations. Differences of sums of squares would be
// less exact (Welford, Technometrics 1962).
type moments struct {
	n, mean, squares float64
}

func (m *moments) add(x float64) {
	m.n++
	off := x - m.mean
	m.mean += off / m.n
	m.squares += off * (x - m.mean)
}

// merge adds the samples of o to m (Chan, Golub, LeVeque 1979).
func (m *moments) merge(o moments) {
	if o.n == 0 {
		return
	}
	n := m.n + o.n
	off := o.mean - m.mean
	m.squares += o.squares + off*off*m.n*o.n/n
	m.mean += off * o.n / n
	m.n = n
}

// standardError returns the standard error of the mean. It needs two rounds.
func (m *moments) standardError() float64 { return math.Sqrt(m.squares / (m.n - 1) / m.n) }

// estimate returns the mean with its 95 % confidence interval. It needs at least two samples.
func (m *moments) estimate() Estimate {
	half := normal975 * m.standardError()
	return Estimate{Mean: m.mean, Low: m.mean - half, High: m.mean + half}
}
