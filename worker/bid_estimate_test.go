package worker

import (
	"testing"
)

func TestMedianAndMemoryAreBounded(t *testing.T) {
	b := newBench(t, nil)
	e := newEstimator(b.stateDB)
	for i := range int64(40) {
		if err := e.recordDuration(id("x"), "host", i); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := e.estimate(id("x"), "host", 1000); err != nil || got != 35 {
		t.Errorf("median of the last %d: %d, %v", estimateSamples, got, err)
	}
}
