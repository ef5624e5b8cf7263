package batch

import (
	"testing"
	"time"
)

func TestABuilderThatOverstatesIsDiscounted(t *testing.T) {
	m := NewMeans()
	if w := m.Weigh("liar", 40*time.Second, 10*time.Second); w != 0.25 {
		t.Errorf("a checked build is weighed %v", w)
	}
	if liar, other := m.Weigh("liar", time.Minute, 0), m.Weigh("other", time.Minute, 0); liar > 0.3 || other != 1 {
		t.Errorf("unchecked builds are weighed %v and %v", liar, other)
	}
}

func TestAKindOfUnlikeActionsSaysNothingOfTheNext(t *testing.T) {
	m := NewMeans()
	for i, output := range []string{"a", "b", "c", "d"} {
		m.Ran(Key{"cc", output}, time.Duration(2+i)*time.Second)
		m.Ran(Key{"sh", output}, max(time.Millisecond, time.Duration(i/3)*time.Minute))
	}
	for k, want := range map[Key]bool{{"cc", "new"}: true, {"sh", "new"}: false, {"sh", "d"}: true, {"ld", "new"}: false} {
		if took, sure := m.Mean(k); sure != want {
			t.Errorf("%v takes %v, sure: %v", k, took, sure)
		}
	}
}
