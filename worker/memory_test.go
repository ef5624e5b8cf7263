package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"gavel/sandbox"
)

// Large commands wait for memory and are not passed by small ones, and one that is larger than
// the machine runs alone.
func TestCommandsTakeTurnsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err := newMemory(10, 1)
		if err != nil {
			t.Fatal(err)
		}
		order := make(chan string, 3)
		run := func(name string, limit int64) {
			go func() {
				release, err := m.take(t.Context(), limit)
				if err != nil {
					t.Error(err)
					return
				}
				order <- name
				time.Sleep(time.Second)
				release()
			}()
			synctest.Wait()
		}
		run("small", 6)
		run("huge", 100)
		run("late", 1)
		time.Sleep(time.Minute)
		for _, want := range []string{"small", "huge", "late"} {
			if got := <-order; got != want {
				t.Errorf("%s ran, want %s", got, want)
			}
		}
	})
}

// Builds without a limit of their own never wait for memory by default.
func TestSlotsHaveMemory(t *testing.T) {
	const slots = 1000
	m, err := newMemory(0, slots)
	if err != nil {
		t.Fatal(err)
	}
	if least := slots * sandbox.DefaultLimits.MemoryBytes; m.total < least {
		t.Errorf("%d slots may use %d bytes, want at least %d", slots, m.total, least)
	}
}

// The rows of a shift leave the memory of other builds alone.
func TestRowsTakeOnlyFreeMemory(t *testing.T) {
	each := sandbox.DefaultLimits.MemoryBytes
	m, err := newMemory(4*each, 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ most, others, want int }{{7, 0, 4}, {7, 1, 3}, {2, 1, 2}, {7, 4, 0}, {0, 0, 0}} {
		n, release := m.takeFree(each, c.most, c.others)
		release()
		if n != c.want {
			t.Errorf("of %d rows %d have memory beside %d other builds, want %d", c.most, n, c.others, c.want)
		}
	}
}
