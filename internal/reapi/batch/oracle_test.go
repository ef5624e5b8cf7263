package batch

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gavel/api/action"
	"gavel/cas/tree"
)

// longestWait is how long a row may wait although the farm has room.
const longestWait = max(maxTimeout, scoutFor, answeredFor)

// oracle is the plainest account of a queue: who waits since when, and which builds are at the farm.
type oracle struct {
	q       *Queue
	now     time.Time
	c       Capacity
	waiting []*Row
	came    map[*Row]time.Time
	builds  [][]*Row
}

// next checks one answer of the queue, and reports whether it was a build.
func (o *oracle) next(t *rapid.T) bool {
	rows, wake := o.q.Next(o.now, o.c)
	room := len(o.builds) < o.c.maxBuilds()
	if rows == nil {
		for _, r := range o.waiting {
			if latest := o.came[r].Add(longestWait); r.Kind != "new" && (room || r.Answered) && (!wake.After(o.now) || wake.After(latest)) {
				t.Fatalf("a row waits since %v, and the queue wakes at %v", o.now.Sub(o.came[r]), wake.Sub(o.now))
			}
		}
		return false
	}
	var bytes int64
	for _, r := range rows {
		at := slices.Index(o.waiting, r)
		if at < 0 {
			t.Fatalf("a row leaves that does not wait: %+v", r)
		}
		o.waiting, bytes = slices.Delete(o.waiting, at, at+1), bytes+r.Bytes
		long := !r.Answered && (r.Kind == "long" || r.Kind == "new")
		if len(rows) > r.Most || len(rows) > 1 && long || r.Group != rows[0].Group || r.Answered != rows[0].Answered {
			t.Fatalf("a build of %d rows that begins with %+v has %+v", len(rows), rows[0], r)
		}
	}
	if bytes > tree.DefaultLimits.Bytes {
		t.Fatalf("a shift has %d bytes of inputs", bytes)
	}
	if rows[0].Answered {
		o.q.Done(rows)
	} else {
		o.builds = append(o.builds, rows)
		if !room {
			t.Fatalf("%d builds are at a farm of %d slots", len(o.builds), o.c.Slots)
		}
	}
	return true
}

func (o *oracle) done(i int) {
	o.q.Done(o.builds[i])
	o.builds = slices.Delete(o.builds, i, i+1)
}

// Whatever happens, each row leaves once, limits hold, and no row waits long while the farm has room.
func TestQueueAgainstOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := &oracle{q: knowing(), now: start, came: map[*Row]time.Time{}}
		one := func(of ...string) string { return rapid.SampledFrom(of).Draw(t, "") }
		upTo := func(maximum int) int { return rapid.IntRange(0, maximum).Draw(t, "") }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				like := Row{
					Key: Key{Kind: one("fast", "slow", "long", "new")}, Group: one("", "", "image"), Invocation: one("a", "b", "c"), Priority: int64(upTo(3)),
					Most: []int{action.MaxRows, 3, 1}[upTo(2)], Answered: upTo(4) == 4, Bytes: int64(upTo(1)) * tree.DefaultLimits.Bytes / 5,
				}
				for range 1 + upTo(30) {
					r := like
					o.waiting, o.came[&r] = append(o.waiting, &r), o.now
					if o.q.Add(&r, o.now) != nil {
						t.Fatal("the queue is crowded")
					}
				}
			},
			"remove": func(*rapid.T) {
				if i := upTo(len(o.waiting)); i < len(o.waiting) {
					o.q.Remove(o.waiting[i])
					o.waiting = slices.Delete(o.waiting, i, i+1)
				}
			},
			"done": func(*rapid.T) {
				if i := upTo(len(o.builds)); i < len(o.builds) {
					o.done(i)
				}
			},
			"wait":    func(*rapid.T) { o.now = o.now.Add(time.Duration(upTo(300)) * time.Millisecond) },
			"workers": func(*rapid.T) { o.c = Capacity{Slots: upTo(20), Runs: 1 + upTo(2)} },
			"": func(t *rapid.T) {
				for o.next(t) {
				}
			},
		})
		for range 2 { // the first of a kind may leave only now
			for o.now = o.now.Add(longestWait); o.next(t) || len(o.builds) > 0; {
				if len(o.builds) > 0 {
					o.done(0)
				}
			}
		}
		if len(o.waiting) > 0 || o.q.InFlight() != 0 || o.q.builds != 0 {
			t.Fatalf("%d rows never leave; the queue counts %d in flight and %d builds", len(o.waiting), o.q.InFlight(), o.q.builds)
		}
	})
}

// The order of long rows is that of a naive list of invocations, in which priorities age.
func TestTurnsAgainstOracle(t *testing.T) {
	type entry struct {
		name     string
		priority int64
	}
	rapid.Check(t, func(t *rapid.T) {
		q, turns, waiting := knowing(), []string{}, map[string][]entry{}
		for step := range 100 {
			if len(turns) == 0 || rapid.Bool().Draw(t, "add") {
				of, e := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "invocation"), entry{fmt.Sprint(step), rapid.Int64Range(-3, 3).Draw(t, "priority")}
				waiting[of] = append(waiting[of], e)
				if !slices.Contains(turns, of) {
					turns = append(turns, of)
				}
				_ = q.Add(&Row{Key: Key{Kind: "long"}, Item: e.name, Invocation: of, Priority: e.priority, Most: action.MaxRows}, start) // Next shows if it is missing
				continue
			}
			of, best := turns[0], 0
			for i, e := range waiting[of] {
				if e.priority < waiting[of][best].priority {
					best = i
				}
			}
			rows, _ := q.Next(start, Capacity{})
			if want := waiting[of][best].name; len(rows) != 1 || rows[0].Item != want {
				t.Fatalf("%v leaves, want %s", rows, want)
			}
			q.Done(rows)
			for i := range best {
				waiting[of][i].priority--
			}
			if waiting[of], turns = slices.Delete(waiting[of], best, best+1), turns[1:]; len(waiting[of]) > 0 {
				turns = append(turns, of)
			}
		}
	})
}
