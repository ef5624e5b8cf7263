package batch

import (
	"testing"
	"time"
)

// A kind is expected to take as long as its slowest recent action. An action's own runs count before its kind.
func TestEstimates(t *testing.T) {
	e := NewEstimator()
	expect := func(output string) Estimate {
		got, _ := e.Expect(Key{"cc", output}, start)
		return got
	}
	if _, known := e.Expect(Key{"cc", "a"}, start); known {
		t.Error("a kind is known that never ran")
	}
	e.Learn(Key{"cc", "a"}, Estimate{time.Second, time.Second})
	for range 100 {
		e.Learn(Key{"cc", "a"}, Estimate{fast, fast})
	}
	if got := expect("new"); got.Takes > 2*fast {
		t.Errorf("after a hundred short ones %v is expected", got)
	}
	e.Learn(Key{"cc", "b"}, Estimate{time.Minute, time.Minute})
	if got := expect("new"); got.Takes != time.Minute || got.Adds > time.Minute/2 {
		t.Errorf("after a long one %v is expected", got)
	}
	if got := expect("a"); got.Takes > 2*fast {
		t.Errorf("of an action that was always short %v is expected", got)
	}
}

func TestAnActionThatDiffersIsBuiltAloneForSomeTime(t *testing.T) {
	q := knowing()
	q.Avoid(Key{"fast", "odd"}, start)
	short := func(output string, after time.Duration) bool {
		e, known := q.Expect(Key{"fast", output}, start.Add(after))
		return known && e.Takes < shortBelow
	}
	if short("odd", apartFor-1) || !short("other", 0) || !short("odd", apartFor) {
		t.Errorf("short: it %v, another of its kind %v, it later %v", short("odd", apartFor-1), short("other", 0), short("odd", apartFor))
	}
}

// A shift is filled by what its rows add to it, and only actions that are short themselves go into one.
func TestRowsThatRunAtOnce(t *testing.T) {
	for takes, want := range map[time.Duration]int{shortBelow - 1: 1, shortBelow: 8} {
		q := NewQueue()
		q.Learn(Key{"wide", "first"}, Estimate{Adds: fast, Takes: takes})
		add(t, q, start, 8, "wide", Row{})
		if sizes, _ := drain(q, start, Capacity{Slots: 8}); len(sizes) != want {
			t.Errorf("actions of %v go in builds of %v rows", takes, sizes)
		}
	}
}
