package worker

import "testing"

func TestCrowded(t *testing.T) {
	for loadavg, want := range map[string]bool{
		"0.20 0.18 0.12 5/80 11206\n":    true,
		"10.20 10.18 9.12 4/800 11206\n": false,
		"10.20 10.18 9.12\n":             false,
	} {
		if got := crowded(loadavg, 2); got != want {
			t.Errorf("%q on two processors: crowded is %t, want %t", loadavg, got, want)
		}
	}
}
