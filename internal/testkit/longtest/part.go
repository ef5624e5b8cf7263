// Package longtest decides how much of a long test runs: a small part that a seed chooses, or
// all of it. It is for tests only, and makes random choices only by that seed. The test's
// log says with which seed to repeat them. Over many seeds, everything is tested.
//
// The Makefile sets the variables: `make test SEED=7` repeats the choices of seed 7, and
// `make long` runs everything.
package longtest

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"
)

const (
	seedVariable  = "GAVEL_TEST_SEED"  // a number; the default is 1
	wholeVariable = "GAVEL_TEST_WHOLE" // if set to anything, tests run completely
	quickVariable = "GAVEL_TEST_QUICK" // if set to anything, slow tests are skipped
)

// Whole returns whether long tests run completely.
func Whole() bool { return os.Getenv(wholeVariable) != "" }

// Quick returns whether slow tests are skipped.
func Quick() bool { return os.Getenv(quickVariable) != "" && !Whole() }

// Seed returns the seed of this run, for tests that use it themselves.
func Seed(tb testing.TB) uint64 {
	tb.Helper()
	text := os.Getenv(seedVariable)
	if text == "" {
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("%s=%q: want a number", seedVariable, text)
	}
	tb.Logf("seed %d: SEED=%d repeats it", seed, seed)
	return seed
}

// Runs returns how often to repeat something: whole times if tests run completely, and
// otherwise few times, or half of that under the race detector.
func Runs(whole, few int) int {
	if Whole() {
		return whole
	}
	return watched(few)
}

// Timeout returns how long a test waits for something that takes d. It is three times as
// long under the race detector.
func Timeout(d time.Duration) time.Duration {
	if detector {
		return 3 * d
	}
	return d
}

// watched halves n under the race detector, where everything takes several times as long.
func watched(n int) int {
	if detector {
		return max(1, n/2)
	}
	return n
}

// Some returns n elements of all in their order, chosen by the seed and the test's name. If
// tests run completely, it returns all of them.
func Some[T any](tb testing.TB, n int, all []T) []T {
	tb.Helper()
	if n = watched(n); Whole() || n >= len(all) {
		return all
	}
	taken := make([]bool, len(all))
	for _, i := range rand.New(rand.NewPCG(Seed(tb), numberOf(tb))).Perm(len(all))[:n] {
		taken[i] = true
	}
	var some []T
	for i, t := range taken {
		if t {
			some = append(some, all[i])
		}
	}
	return some
}

// Slow begins a test that takes half a second of processor time or more. `make test` and `make race`
// skip such a test, whatever the seed. It always runs under `go test`, `make test QUICK=` and in CI.
func Slow(tb testing.TB) {
	tb.Helper()
	if Quick() {
		tb.Skip("this test is slow: make test QUICK= runs it")
	}
}

// Integration begins a test that needs root, or programs beyond Go, make and git. Package machineneeds calls it. Such a
// test counts as slow. The race detector leaves it out, because its program cannot run in an image without a C library.
func Integration(tb testing.TB) {
	tb.Helper()
	Slow(tb)
	if detector {
		tb.Skip("this test is not for the race detector: make test QUICK= runs it")
	}
}

// OnlyIn begins a test that runs only if a target of the Makefile has prepared the machine for it.
func OnlyIn(tb testing.TB, target string, prepared bool) {
	tb.Helper()
	if !prepared {
		tb.Skipf("this test is for make %s: that target prepares the machine", target)
	}
}

// Long begins a slow test that seldom fails. Only `make long` and a plain `go test` run it: the other
// targets of the Makefile, and so CI, pass -short.
func Long(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("this test is long: make long runs it")
	}
}

// numberOf returns a number that follows from a test's name.
func numberOf(tb testing.TB) uint64 {
	name := fnv.New64a()
	_, _ = name.Write([]byte(tb.Name())) // never fails
	return name.Sum64()
}
