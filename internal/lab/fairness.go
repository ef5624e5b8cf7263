package lab

import (
	"math"
	"slices"
)

// GeometricMean returns exp(mean of log x), the Nash welfare of allocations. It is 0 if anybody
// gets nothing, or x is empty.
func GeometricMean(x []float64) float64 {
	sum := 0.0
	for _, v := range x {
		if v <= 0 {
			return 0
		}
		sum += math.Log(v)
	}
	if len(x) == 0 {
		return 0
	}
	return math.Exp(sum / float64(len(x)))
}

// Gini returns Σᵢⱼ|xᵢ−xⱼ| / (2n²·mean) of non-negative amounts: 0 if all are equal or all are 0,
// and (n−1)/n if one has everything (Gini, 1912).
func Gini(x []float64) float64 {
	sorted := slices.Sorted(slices.Values(x))
	n, sum, weighted := float64(len(x)), 0.0, 0.0
	for i, v := range sorted {
		sum += v
		weighted += (2*float64(i+1) - n - 1) * v
	}
	if sum <= 0 {
		return 0
	}
	return math.Max(0, weighted/(n*sum))
}

// Entropy returns −Σ p·log p / log n for the shares p of the total (Shannon, 1948): 1 if all are
// equal or all are 0, and 0 if one has everything.
func Entropy(x []float64) float64 {
	total := 0.0
	for _, v := range x {
		total += v
	}
	if total <= 0 || len(x) < 2 {
		return 1
	}
	sum := 0.0
	for _, v := range x {
		if p := v / total; p > 0 {
			sum -= p * math.Log(p)
		}
	}
	return math.Min(1, math.Max(0, sum/math.Log(float64(len(x)))))
}
