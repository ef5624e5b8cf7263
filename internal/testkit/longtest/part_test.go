package longtest

import (
	"slices"
	"strconv"
	"testing"
)

// A seed always chooses the same elements, in their order. Many seeds together choose all.
func TestSomeCoversAllOverManySeeds(t *testing.T) {
	t.Setenv(wholeVariable, "")
	all := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	seen := map[int]int{}
	for seed := range 100 {
		t.Setenv(seedVariable, strconv.Itoa(seed))
		some := Some(t, 3, all)
		if len(some) != watched(3) || !slices.IsSorted(some) || !slices.Equal(some, Some(t, 3, all)) {
			t.Errorf("seed %d chooses %v, and then %v", seed, some, Some(t, 3, all))
		}
		for _, n := range some {
			seen[n]++
		}
	}
	if len(seen) != len(all) {
		t.Errorf("in 100 seeds of 3 each only %v were chosen", seen)
	}
	if n := Runs(1000, 10); n != watched(10) {
		t.Errorf("a part is %d runs", n)
	}
}

func TestWholeIsEverything(t *testing.T) {
	t.Setenv(wholeVariable, "1")
	all := []string{"a", "b", "c"}
	if some := Some(t, 1, all); !slices.Equal(some, all) || Runs(1000, 10) != 1000 {
		t.Errorf("the whole is %v and %d runs", some, Runs(1000, 10))
	}
}

// The seed once chose which slow tests run, and the date chose the seed. So make test could pass on
// one day and fail on the next.
func TestNoSeedChoosesTests(t *testing.T) {
	for _, c := range []struct {
		quick, whole string
		want         bool
	}{{"1", "", false}, {"", "", true}, {"1", "1", true}} {
		t.Setenv(quickVariable, c.quick)
		t.Setenv(wholeVariable, c.whole)
		for seed := range 16 {
			t.Setenv(seedVariable, strconv.Itoa(seed))
			ran := false
			t.Run("slow", func(t *testing.T) {
				Slow(t)
				ran = true
			})
			if ran != c.want {
				t.Errorf("%+v: with seed %d a slow test runs: %v", c, seed, ran)
			}
		}
	}
}
