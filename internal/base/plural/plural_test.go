package plural

import "testing"

func TestOnlyOneIsSingular(t *testing.T) {
	for n, want := range map[int]string{0: "0 leaves", 1: "1 leaf", 2: "2 leaves", 11: "11 leaves"} {
		if got := Of(n, "leaf", "leaves"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCountAddsAnS(t *testing.T) {
	for n, want := range map[int]string{0: "0 bids", 1: "1 bid", 2: "2 bids"} {
		if got := Count(n, "bid"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
