package part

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

func TestSlowTestsTakeTurns(t *testing.T) {
	for _, c := range []struct {
		quick, whole string
		want         int
	}{{"1", "", 1}, {"", "", turns}, {"1", "1", turns}} {
		t.Setenv(quickVariable, c.quick)
		t.Setenv(wholeVariable, c.whole)
		ran := 0
		for seed := range turns {
			if t.Setenv(seedVariable, strconv.Itoa(77+seed)); hasTurn(t) {
				ran++
			}
		}
		if ran != c.want {
			t.Errorf("%+v: a slow test runs with %d of %d seeds in a row", c, ran, turns)
		}
	}
}
