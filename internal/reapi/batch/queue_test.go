package batch

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"gavel/api/action"
	"gavel/cas/tree"
)

var start = time.Unix(1e9, 0)

// fast is how long the shortest kind takes.
const fast = 5 * time.Millisecond

// knowing returns a queue that knows how long three kinds of actions take.
func knowing() *Queue {
	q := NewQueue()
	for kind, took := range map[string]time.Duration{"fast": fast, "slow": maxLength / 4, "long": shortBelow} {
		q.Learn(Key{kind, "first"}, Estimate{took, took})
	}
	return q
}

// add has n rows like r wait, each with an output of its own.
func add(t *testing.T, q *Queue, now time.Time, n int, kind string, r Row) (rows []*Row) {
	t.Helper()
	for range n {
		r := r
		r.Key = (Key{kind, fmt.Sprint(q.waiting + len(q.answered))})
		if r.Most == 0 {
			r.Most = action.MaxRows
		}
		if err := q.Add(&r, now); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, &r)
	}
	return rows
}

// drain takes builds until no row may go any more, and returns their sizes and the time of the last.
func drain(q *Queue, now time.Time, c Capacity) (sizes []int, last time.Time) {
	for {
		rows, wake := q.Next(now, c)
		if rows != nil {
			sizes, last = append(sizes, len(rows)), now
		} else {
			now = wake
			if wake.IsZero() {
				return sizes, last
			}
		}
	}
}

func TestWhichActionsShareAShift(t *testing.T) {
	type some struct {
		n    int
		kind string
		like Row
	}
	const few = int(leastLength / fast) // too little work for two shifts
	for name, c := range map[string]struct {
		rows []some
		want []int
	}{
		"one":                        {[]some{{1, "fast", Row{}}}, []int{1}},
		"little work":                {[]some{{few, "fast", Row{}}}, []int{few}},
		"work for two":               {[]some{{2 * few, "fast", Row{}}}, []int{few, few}},
		"at most mostLength":         {[]some{{20, "slow", Row{}}}, []int{4, 4, 4, 4, 4}},
		"at most MaxRows":            {[]some{{3 * action.MaxRows, "fast", Row{}}}, slices.Repeat([]int{action.MaxRows}, 3)},
		"after one without a result": {[]some{{20, "fast", Row{Most: 5}}}, []int{5, 5, 5, 5}},
		"of one group":               {[]some{{4, "fast", Row{}}, {3, "fast", Row{Group: "image"}}}, []int{4, 3}},
		"with inputs that fit":       {[]some{{4, "fast", Row{Bytes: tree.DefaultLimits.Bytes / 4}}}, []int{2, 2}},
		"with entries that fit":      {[]some{{4, "fast", Row{Entries: tree.DefaultLimits.Entries / 4}}}, []int{2, 2}},
		"long ones not":              {[]some{{2, "long", Row{}}, {2, "fast", Row{}}}, []int{1, 1, 2}},
		"unknown ones not":           {[]some{{3, "new", Row{}}}, []int{1, 1, 1}},
		"answered ones by builder":   {[]some{{3, "fast", Row{Answered: true}}, {2, "fast", Row{Answered: true, Group: "other"}}}, []int{3, 2}},
	} {
		q := knowing()
		for _, s := range c.rows {
			add(t, q, start, s.n, s.kind, s.like)
		}
		if got, _ := drain(q, start, Capacity{Slots: 6, Runs: 3}); !slices.Equal(got, c.want) {
			t.Errorf("%s: builds of %v rows, want %v", name, got, c.want)
		}
	}
}

func TestShiftsFillALargeFarm(t *testing.T) {
	q := knowing()
	add(t, q, start, 40, "slow", Row{})
	if got, _ := drain(q, start, Capacity{Slots: 60, Runs: 3}); !slices.Equal(got, slices.Repeat([]int{2}, 20)) {
		t.Errorf("builds of %v rows, want 20 of 2", got)
	}
}

func TestWidthFollowsTheSlots(t *testing.T) {
	q, out := knowing(), 0
	add(t, q, start, 1000, "long", Row{})
	for _, slots := range []int{0, 4, 200} {
		c := Capacity{Slots: slots, Runs: 3}
		sizes, _ := drain(q, start, c)
		if out += len(sizes); out != c.maxBuilds() || out <= slots {
			t.Errorf("%d builds are at a farm of %d slots, want %d", out, slots, c.maxBuilds())
		}
	}
}

func TestHowLongActionsWaitForOthers(t *testing.T) {
	const crowd = int(leastLength / fast) // one full shift
	for name, c := range map[string]struct {
		waiting, atFarm, crowd int
		want                   time.Duration
	}{
		"one after the other":      {1, 0, 1, 0},
		"the link step after many": {1, 0, crowd, lull},
		"few beside a busy farm":   {3, crowd / 2, crowd, min(maxTimeout, time.Duration(crowd)*timeoutEach)},
		"one of four":              {1, 2, 4, min(maxTimeout, 4*timeoutEach)},
		"a full shift":             {crowd, crowd, 2 * crowd, 0},
		"a nearly full one":        {crowd - 1, crowd, 2 * crowd, lull},
	} {
		q := knowing()
		q.short, q.crowd = c.atFarm, c.crowd
		add(t, q, start, c.waiting, "fast", Row{})
		if _, left := drain(q, start, Capacity{Slots: 6, Runs: 3}); left.Sub(start) != c.want {
			t.Errorf("%s: they wait %v, want %v", name, left.Sub(start), c.want)
		}
	}
}

func TestAnsweredRowsWaitUntilTheirShiftIsFull(t *testing.T) {
	for n, want := range map[int]time.Duration{1: answeredFor, action.MaxRows: 0} {
		q := knowing()
		add(t, q, start, n, "fast", Row{Answered: true})
		if _, left := drain(q, start, Capacity{}); left.Sub(start) != want || q.InFlight() != 0 {
			t.Errorf("%d rows wait %v, want %v; %d count as in flight", n, left.Sub(start), want, q.InFlight())
		}
	}
}

func TestOthersWaitForTheFirstOfAKind(t *testing.T) {
	q, c := NewQueue(), Capacity{Slots: 100}
	add(t, q, start, 5, "new", Row{})
	scout, _ := q.Next(start, c)
	if rows, wake := q.Next(start, c); len(scout) != 1 || rows != nil || wake != start.Add(scoutFor) {
		t.Fatalf("%d rows go, then %d, and the rest at %v", len(scout), len(rows), wake.Sub(start))
	}
	q.Learn(scout[0].Key, Estimate{fast, fast})
	q.Done(scout)
	if sizes, left := drain(q, start.Add(fast), c); !slices.Equal(sizes, []int{4}) || left != start.Add(fast) {
		t.Errorf("once the kind is known, builds of %v rows go after %v", sizes, left.Sub(start))
	}
}

// served returns the order in which long actions leave. The first letter of a name is its invocation.
func served(t *testing.T, names []string, priority map[string]int64) (order []string) {
	q := knowing()
	for _, name := range names {
		add(t, q, start, 1, "long", Row{Item: name, Invocation: name[:1], Priority: priority[name]})
	}
	for range names {
		rows, _ := q.Next(start, Capacity{})
		order = append(order, rows[0].Item.(string))
		q.Done(rows)
	}
	return order
}

func TestInvocationsTakeTurns(t *testing.T) {
	got := served(t, []string{"a1", "a2", "a3", "a4", "b1", "c1", "b2"}, nil)
	if want := []string{"a1", "b1", "c1", "a2", "b2", "a3", "a4"}; !slices.Equal(got, want) {
		t.Errorf("served %q, want %q", got, want)
	}
}

func TestPriorityCountsButStarvesNobody(t *testing.T) {
	names := []string{"a-late"}
	for i := range 20 {
		names = append(names, fmt.Sprint("a", i))
	}
	if at := slices.Index(served(t, names, map[string]int64{"a-late": 5}), "a-late"); at != 5 {
		t.Errorf("an action of value 5 was passed over %d times, want 5", at)
	}
}

func TestRemovedRowsMakeRoom(t *testing.T) {
	q := knowing()
	rows := add(t, q, start, maxWaiting, "long", Row{})
	if err := q.Add(&Row{}, start); !errors.Is(err, ErrCrowded) {
		t.Fatalf("one more than maxWaiting: %v", err)
	}
	for _, r := range rows[:maxWaiting-1] {
		q.Remove(r)
	}
	if got, _ := q.Next(start, Capacity{}); !slices.Equal(got, rows[maxWaiting-1:]) || q.Add(&Row{}, start) != nil {
		t.Errorf("%d rows leave, and %d wait", len(got), q.waiting)
	}
}
