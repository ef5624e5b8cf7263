package execution

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api/action"
)

// gathering returns a gatherer that knows how long three kinds of actions take.
func gathering() *gatherer {
	g := &gatherer{server: &Server{config: Config{Shifts: true}}}
	g.habits.learn("fast", 5*time.Millisecond)
	g.habits.learn("slow", 300*time.Millisecond)
	g.habits.learn("long", time.Minute)
	return g
}

func (g *gatherer) wait(kind, root string, most int) *row {
	r := &row{Prepared: &Prepared{Action: &action.Action{Root: root}}, kind: kind, most: most, done: make(chan rowEnd, 1), gone: make(chan struct{})}
	g.waiting = append(g.waiting, r)
	return r
}

// sizes takes shifts until nobody waits.
func (g *gatherer) sizes() (sizes []int) {
	for len(g.waiting) > 0 {
		rows := g.next()
		if len(rows) == 0 {
			break
		}
		sizes = append(sizes, len(rows))
		g.rows += len(rows)
	}
	return sizes
}

func TestWhichActionsShareAShift(t *testing.T) {
	for name, c := range map[string]struct {
		fill func(g *gatherer)
		want []int
	}{
		"one":                         {func(g *gatherer) { g.wait("fast", "host", 200) }, []int{1}},
		"half of those that wait":     {func(g *gatherer) { many(g, 50, "fast", "host", 200) }, []int{25, 25}},
		"at most a second":            {func(g *gatherer) { many(g, 9, "slow", "host", 200) }, []int{3, 3, 3}},
		"longer, so that none waits":  {func(g *gatherer) { many(g, 12, "slow", "host", 200) }, []int{4, 4, 4}},
		"but at most two seconds":     {func(g *gatherer) { many(g, 30, "slow", "host", 200) }, []int{6, 6, 6, 6, 6}},
		"after one without a result":  {func(g *gatherer) { many(g, 20, "fast", "host", 5) }, []int{5, 5, 5, 5}},
		"in the same image":           {func(g *gatherer) { many(g, 4, "fast", "host", 200); many(g, 4, "fast", "sha256:1", 200) }, []int{4, 4}},
		"long ones not":               {func(g *gatherer) { many(g, 3, "long", "host", 200); many(g, 2, "fast", "host", 200) }, []int{2}},
		"those of unknown length not": {func(g *gatherer) { many(g, 3, "new", "host", 200) }, nil},
	} {
		g := gathering()
		c.fill(g)
		if got := g.sizes(); !slices.Equal(got, c.want) {
			t.Errorf("%s: shifts of %v, want %v", name, got, c.want)
		}
	}
}

func TestACrampedFarmBuildsOneShortShiftAtATime(t *testing.T) {
	for waiting, want := range map[int][]int{1: {1}, 50: {50}, 100: {100}, 102: {51, 51}, 400: {200, 200}} {
		g := gathering()
		g.server.config.Cramped = true
		many(g, waiting, "fast", "host", 200)
		if got := g.sizes(); !slices.Equal(got, want) {
			t.Errorf("%d actions: shifts of %v, want %v", waiting, got, want)
		}
	}
}

func many(g *gatherer, n int, kind, root string, most int) {
	for range n {
		g.wait(kind, root, most)
	}
}

func TestWhoHasGoneIsLeftOut(t *testing.T) {
	g := gathering()
	gone := make(chan struct{})
	close(gone)
	first := g.wait("fast", "host", 200)
	first.gone = gone
	second, long := g.wait("fast", "host", 200), g.wait("long", "host", 200)
	if rows := g.next(); len(rows) != 1 || rows[0] != second {
		t.Errorf("the shift has %d rows", len(rows))
	}
	if end := <-long.done; !end.alone {
		t.Error("a long action is in no shift and not told so")
	}
	if len(g.waiting) != 0 {
		t.Errorf("%d still wait", len(g.waiting))
	}
}

// A kind is expected to take as long as its slowest recent action.
func TestHabits(t *testing.T) {
	var h habits
	if _, known := h.expect("a", "a x"); known {
		t.Error("a kind is known that never ran")
	}
	h.learn("a", time.Second)
	for range 100 {
		h.learn("a", 10*time.Millisecond)
	}
	if took, _ := h.expect("a", "a x"); took.worst > 20*time.Millisecond {
		t.Errorf("after a hundred short ones %v is expected", took)
	}
	h.learn("a", 2*time.Second)
	if took, _ := h.expect("a", "a x"); took.worst != 2*time.Second || took.usual > time.Second/3 {
		t.Errorf("after a long one %v is expected", took)
	}
}

// A shift is filled by what its rows add to it, and only actions that are short themselves go into one.
func TestRowsThatRunAtOnce(t *testing.T) {
	g := gathering()
	g.habits.learnBeside("wide", 400*time.Millisecond, 50*time.Millisecond)
	g.habits.learnBeside("too long", 800*time.Millisecond, 100*time.Millisecond)
	if took, fits := g.fits("wide", ""); took != 50*time.Millisecond || !fits {
		t.Errorf("it adds %v, and fits: %v", took, fits)
	}
	if _, fits := g.fits("too long", ""); fits {
		t.Error("a long action fits because others ran beside it")
	}
}

func TestAnActionThatDiffersIsBuiltAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gathering()
		g.habits.avoid("fast out")
		if _, fits := g.fits("fast", "fast out"); fits {
			t.Error("it is in a shift again")
		}
		if _, fits := g.fits("fast", "fast other"); !fits {
			t.Error("others of its kind are built alone, too")
		}
		time.Sleep(apartFor + time.Second)
		if _, fits := g.fits("fast", "fast out"); !fits {
			t.Error("it is built alone for ever")
		}
	})
}

func TestHowLongActionsWaitForOthers(t *testing.T) {
	for name, c := range map[string]struct {
		kind                        string
		waiting, under, rows, crowd int
		want                        time.Duration
	}{
		"one after the other":         {"fast", 1, 0, 0, 1, shiftPause},
		"the link step after fifty":   {"fast", 1, 0, 0, 50, lull},
		"few beside a busy farm":      {"fast", 3, 1, 25, 50, shiftLength / 2},
		"one of four":                 {"fast", 1, 1, 2, 4, 2 * patienceEach},
		"half of what is in flight":   {"fast", 25, 1, 25, 50, shiftPause},
		"few that fill a second":      {"slow", 3, 1, 3, 9, shiftPause},
		"nearly half":                 {"fast", 22, 1, 25, 50, lull},
		"as many as a shift can have": {"fast", 200, 1, 200, 2000, shiftPause},
	} {
		g := gathering()
		g.under, g.rows, g.crowd = c.under, c.rows, c.crowd
		many(g, c.waiting, c.kind, "host", 200)
		if got := g.due().Sub(g.waiting[0].came); got != c.want {
			t.Errorf("%s: they wait %v, want %v", name, got, c.want)
		}
	}
}

func TestOthersWaitForTheFirstOfAKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h habits
		time.AfterFunc(scoutFor/5, func() { h.learn("short", time.Millisecond) })
		for i, c := range []struct {
			kind string
			want time.Duration
		}{{"short", 0}, {"short", scoutFor / 5}, {"short", 0}, {"long", 0}, {"long", scoutFor}, {"long", 0}} {
			begun := time.Now()
			if h.await(t.Context(), c.kind); time.Since(begun) != c.want {
				t.Errorf("action %d, a %s one, waited %v, want %v", i, c.kind, time.Since(begun), c.want)
			}
		}
	})
}
