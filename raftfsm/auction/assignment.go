package auction

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// MaxAssigned limits the number of builds and of workers in one assignment problem. Solving the problem
// takes cubic time, and is repeated for each winner.
const MaxAssigned = 128

// AssignmentOutcome gives the worker for each build, and each worker's payment.
type AssignmentOutcome struct {
	Worker   []int // the worker for each build; −1 if no worker bid within the build's reserve
	Payments []escrow.Credits
	Cost     escrow.Credits // the total cost; an unassigned build costs its reserve
}

// Assign gives each build to at most one worker and each worker at most one build, at
// the least total cost. An unassigned build costs its reserve. prices[w][b] is worker
// w's price for build b. A negative price means that the worker cannot do the build.
//
// Each winning worker gets the Clarke payment: the least total cost if that worker took no part, minus the
// cost of all other builds in the chosen assignment. Under this rule, bidding one's true costs is optimal
// (Vickrey, Clarke, Groves). If a worker's price equals the reserve, the build is assigned rather than
// left unassigned. Other ties depend only on the order of builds and workers.
func Assign(reserves []escrow.Credits, prices [][]escrow.Credits) (AssignmentOutcome, error) {
	if err := checkAssignment(reserves, prices); err != nil {
		return AssignmentOutcome{}, fmt.Errorf("assigning builds: %w", err)
	}
	all := make([]bool, len(prices))
	for i := range all {
		all[i] = true
	}
	workers, cost := solve(reserves, prices, all)
	out := AssignmentOutcome{Worker: workers, Payments: make([]escrow.Credits, len(prices)), Cost: cost}
	for b, w := range workers {
		if w < 0 {
			continue
		}
		all[w] = false
		_, without := solve(reserves, prices, all)
		all[w] = true
		out.Payments[w] = without - (cost - prices[w][b])
	}
	return out, nil
}

func checkAssignment(reserves []escrow.Credits, prices [][]escrow.Credits) error {
	if len(reserves) < 1 || len(reserves) > MaxAssigned || len(prices) > MaxAssigned {
		return fmt.Errorf("%w: %d builds and %d workers, want 1 to %d builds and at most %[4]d workers", ErrRefused, len(reserves), len(prices), MaxAssigned)
	}
	maximum := escrow.MaxCredits / (4 * MaxAssigned) // prevents overflow in sums of prices, and in solve's potentials, which can be twice as large
	for b, r := range reserves {
		if r < 0 || r > maximum {
			return fmt.Errorf("%w: the reserve price is %v for build %d, want 0 to %v", ErrRefused, r, b, maximum)
		}
	}
	for w, row := range prices {
		if len(row) != len(reserves) {
			return fmt.Errorf("%w: worker %d has bids for %d builds, but there are %d builds", ErrRefused, w, len(row), len(reserves))
		}
		for b, p := range row {
			if p > maximum {
				return fmt.Errorf("%w: worker %d bids %v for build %d, want at most %v", ErrRefused, w, p, b, maximum)
			}
		}
	}
	return nil
}

// solve runs the Hungarian algorithm, using shortest augmenting paths with potentials (Jonker, Volgenant,
// Computing 1987). It uses only integers and takes O(m²·(m+n)) time. In addition to the workers' columns,
// each build has its own column. That column stands for leaving the build unassigned at its reserve.
func solve(reserves []escrow.Credits, prices [][]escrow.Credits, takes []bool) (worker []int, total escrow.Credits) {
	builds, workers := len(reserves), len(prices)
	columns := workers + builds
	const never = escrow.MaxCredits / 2
	cost := func(b, column int) escrow.Credits {
		switch {
		case column >= workers && column-workers == b:
			return reserves[b]
		case column < workers && takes[column] && prices[column][b] >= 0 && prices[column][b] <= reserves[b]:
			return prices[column][b]
		}
		return never
	}
	u, v := make([]escrow.Credits, builds+1), make([]escrow.Credits, columns+1)
	match := make([]int, columns+1) // match[j] is the build matched to column j, counted from 1; 0 means none
	way := make([]int, columns+1)
	for b := 1; b <= builds; b++ {
		match[0] = b
		at := 0
		least := make([]escrow.Credits, columns+1)
		done := make([]bool, columns+1)
		for j := range least {
			least[j] = escrow.MaxCredits
		}
		for match[at] != 0 {
			done[at] = true
			row, delta, next := match[at], escrow.MaxCredits, 0
			for j := 1; j <= columns; j++ {
				if done[j] {
					continue
				}
				if c := cost(row-1, j-1); c < never {
					if reduced := c - u[row] - v[j]; reduced < least[j] {
						least[j], way[j] = reduced, at
					}
				}
				if least[j] < delta {
					delta, next = least[j], j
				}
			}
			for j := 0; j <= columns; j++ {
				if done[j] {
					u[match[j]] += delta
					v[j] -= delta
				} else if least[j] < escrow.MaxCredits {
					least[j] -= delta
				}
			}
			at = next
		}
		for at != 0 {
			match[at] = match[way[at]]
			at = way[at]
		}
	}
	worker = make([]int, builds)
	for j := 1; j <= columns; j++ {
		b := match[j] - 1
		if b < 0 {
			continue
		}
		total += cost(b, j-1)
		worker[b] = j - 1
		if j > workers {
			worker[b] = -1
		}
	}
	return worker, total
}
