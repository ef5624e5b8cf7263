package lab

import (
	"cmp"
	"slices"
)

// ranked returns the indexes of values, sorted by value; among equal values the lower index is
// first. Use ascending for costs.
func ranked(values []float64, ascending bool) []int {
	order := make([]int, len(values))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(x, y int) int {
		if ascending {
			return cmp.Compare(values[x], values[y])
		}
		return cmp.Compare(values[y], values[x])
	})
	return order
}

// valueAtRank returns the value at the zero-based rank j of the ranking `order`. If there is no such rank, it returns
// the default `otherwise`.
func valueAtRank(values []float64, order []int, j int, otherwise float64) float64 {
	if j >= len(order) {
		return otherwise
	}
	return values[order[j]]
}
