package buildindex

import (
	"context"
	"encoding/binary"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Found is the answer to one search.
type Found struct {
	Hits []*Hit // the newest first
	// Older is the cursor with which the search goes on, or 0 if no older build can match.
	Older uint64
	// Searched counts the builds that the search examined. Reached is the time at which the oldest of them settled.
	Searched int
	Reached  time.Time
}

// dateSlack is the largest gap between the date shown for a build and the time at which the build settled, for which a
// search by date still finds the build.
const dateSlack = 24 * time.Hour

// Find searches the transparency log from newer to older builds, and returns at most `limit` that match q. The argument
// `before` is the position at which to begin: 0 for the newest build, or Found.Older of the previous call. One call
// does only a bounded amount of work, so it may return fewer builds although older ones match.
func (x *Index) Find(ctx context.Context, q *Query, before uint64, limit int) (*Found, error) {
	before, last, err := x.cursorRange(ctx, q, before)
	if err != nil {
		return nil, err
	}
	select {
	case x.turns <- struct{}{}:
		defer func() { <-x.turns }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	out, entries := new(Found), entryReader{Index: x}
	for began, reads := time.Now(), 0; len(out.Hits) < limit && out.Searched < maxScanned && reads < maxRead; {
		e, err := entries.before(ctx, before)
		if err != nil {
			return nil, err
		}
		if e != nil && !q.mayMatch(e, x.withdrawn) {
			before, out.Reached = e.Older, time.UnixMilli(e.SettledMillis)
		} else if before, err = x.readOne(ctx, q, before, out); err != nil {
			return nil, err
		} else {
			reads++
			if time.Since(began) > searchTime {
				reads = maxRead
			}
		}
		out.Searched++
		if before <= last || !q.From.IsZero() && out.Reached.Before(q.From.Add(-dateSlack)) {
			return out, nil
		}
	}
	out.Older = before
	return out, nil
}

// readOne reads one build from the transparency log, at the cursor given as `before`. It adds the build to out if the
// build matches q. It returns the cursor of the next older build.
func (x *Index) readOne(ctx context.Context, q *Query, before uint64, out *Found) (older uint64, _ error) {
	page, older, err := x.Farm.Settled(before, 1)
	if err != nil || len(page) == 0 {
		return 0, err
	}
	out.Reached = time.UnixMilli(page[0].WallMillis)
	h, err := x.Match(ctx, q, page[0])
	if h != nil {
		out.Hits = append(out.Hits, h)
	}
	return older, err
}

// cursorRange returns the positions in the transparency log at which a search begins and ends. The search runs from
// newer to older builds, and begins no later than the cursor given as `before`. The index knows where each worker's
// builds and each hour's builds are. So a query for a worker or with an end date gets a shorter range.
func (x *Index) cursorRange(ctx context.Context, q *Query, before uint64) (begin, end uint64, _ error) {
	if q.Worker != (build.ID{}) && x.Current(ctx) {
		w, err := x.Worker(q.Worker)
		if err != nil {
			return 0, 0, err
		}
		if w.Builds > 0 && (before == 0 || before > w.last) {
			before = w.last + 1
		}
		end = w.first
	}
	if q.Until.IsZero() || before != 0 {
		return before, end, nil
	}
	hours, err := x.Hours(ctx)
	latest := q.Until.Add(dateSlack)
	if len(hours) == 0 || !hours[len(hours)-1].Start.After(latest) {
		return 0, end, err
	}
	for i, h := range hours {
		if i == 0 || !h.Start.After(latest) { // hours before the first may have been removed
			before = max(before, h.last+1)
		}
	}
	return before, end, err
}

func (x *Index) withdrawn(id build.ID) (is bool) {
	x.Farm.FSM.Read(func(st *raftfsm.State) { _, is = st.Withdrawn(id) })
	return is
}

// entryReader reads entries a block at a time.
type entryReader struct {
	*Index
	block   uint64 // the number of the block in entries, plus 1
	entries [blockItems][]byte
}

// before returns the index entry of the build at which a search with this cursor continues. That is the item of the
// transparency log with the number cursor-1. It returns nil if the index has no such entry.
func (r *entryReader) before(ctx context.Context, cursor uint64) (*entry, error) {
	if cursor == 0 {
		return nil, nil
	}
	item := cursor - 1
	if block := item / blockItems; r.block != block+1 {
		r.block, r.entries = block+1, [blockItems][]byte{}
		err := r.scan(ctx, blockPrefix(block), func(key, value []byte) {
			if len(key) == 9 {
				r.entries[binary.BigEndian.Uint64(key[1:])%blockItems] = value
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if e := new(entry); wire.Decode(r.entries[item%blockItems], e) == nil && e.Older < cursor {
		return e, nil
	}
	return nil, nil
}
