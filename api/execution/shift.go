package execution

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
)

const (
	// shiftLength is how long a worker usually takes for a shift at most; see length. An action that takes longer
	// is built alone, because the farm's own work for it hardly counts then.
	shiftLength = time.Second
	// shiftsAtOnce is how many shifts of an account the farm has at once. While some are built,
	// others are agreed on.
	shiftsAtOnce = 3
	// shiftsOpen is how many of an account's shifts may have no verdict yet, with those whose actions
	// have their answers early.
	shiftsOpen = 8
	// maxGathered is how many actions may wait for a shift beside those that have a seat.
	maxGathered = 10 * action.MaxRows
)

// gatherer puts short actions that wait into shifts, so that the farm decides about many at once.
// An action gets its answer when its shift has a verdict. If a shift has none, its actions are
// tried in smaller ones, and at last alone.
type gatherer struct {
	server *Server
	habits habits

	mu      sync.Mutex // guards what follows
	waiting []*row
	under   int         // shifts whose actions have no answers yet
	rows    int         // in these shifts
	open    int         // shifts that have no verdict yet
	crowd   int         // rows that waited or were in shifts when the last shift was answered
	alarm   *time.Timer // calls begin
	told    *load       // rows that have direct answers and wait for their shift; may be nil
}

// row is an action that waits for its shift.
type row struct {
	*Prepared
	kind string
	most int             // rows of its next shift; halved after one without a result
	done chan rowEnd     // takes one value
	gone <-chan struct{} // closed when nobody waits any more
	job  *job
	came time.Time   // when it began to wait
	last chan rowEnd // if it was answered early: takes what holds
	// random says that one of its shifts had other results each time, perhaps because of this action.
	random bool
}

// end gives a row its end. If it was answered early, this is what holds.
func (r *row) end(e rowEnd) {
	e.random = r.random
	if r.last != nil {
		r.last <- e
	} else {
		r.done <- e
	}
}

// rowEnd is the result of a row. If alone is set, the action must be built alone.
type rowEnd struct {
	alone    bool
	random   bool // as its row was
	build    *gavelv1.Build
	number   int // in its shift; -1 for a build of one action
	manifest *build.Manifest
	log      []byte
	last     <-chan rowEnd // if there is no verdict yet: takes what holds, or is closed if nothing does
	direct   *DirectAnswer // in place of build, if the farm has not heard of the action yet
}

// fits returns how long an action usually takes, and whether it can be in a shift. The first ones of a
// kind are built alone.
func (g *gatherer) fits(kind, name string) (time.Duration, bool) {
	took, known := g.habits.expect(kind, name)
	return took.usual, g.server.config.Shifts && known && took.worst < shiftLength/2
}

// room reports whether few actions wait, so that one more need not keep its seat in the queue.
func (g *gatherer) room() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.waiting) < maxGathered
}

// take has an action built in a shift and waits for its end.
func (g *gatherer) take(ctx context.Context, j *job, p *Prepared, kind string) (rowEnd, error) {
	r := &row{Prepared: p, job: j, kind: kind, most: action.MaxRows, done: make(chan rowEnd, 1), gone: ctx.Done()}
	g.add(r)
	select {
	case end := <-r.done:
		return end, nil
	case <-ctx.Done():
		return rowEnd{}, ctx.Err() // the shift goes on for the others
	}
}

// add has rows wait for a shift.
func (g *gatherer) add(rows ...*row) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range rows {
		r.came = time.Now()
	}
	if g.waiting = append(g.waiting, rows...); len(g.waiting) > 0 {
		g.beginAt(g.due())
	}
}

// begin makes shifts of the rows that wait.
func (g *gatherer) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.server.ctx.Err() != nil {
		return // whoever waits does so no longer
	}
	for g.under < shiftsAtOnce && g.open < shiftsOpen && len(g.waiting) > 0 {
		if due := g.due(); time.Now().Before(due) {
			g.beginAt(due)
			return
		}
		rows := g.next()
		if len(rows) == 0 {
			return
		}
		g.open++
		g.under++
		g.rows += len(rows)
		answered := sync.OnceFunc(func() {
			g.mu.Lock()
			g.crowd = len(g.waiting) + g.rows
			g.under--
			g.rows -= len(rows)
			g.mu.Unlock()
			g.begin()
		})
		g.server.work.Go(func() {
			g.build(rows, answered)
			g.mu.Lock()
			g.open--
			g.mu.Unlock()
			answered()
			g.begin()
		})
	}
}

// next takes the rows of the next shift from those that wait; g.mu is held.
func (g *gatherer) next() []*row {
	usual, _ := g.fits(g.waiting[0].kind, "")
	usual = max(usual, time.Millisecond)
	share, longest := g.share(usual), g.length(usual)
	var l load
	kept := g.waiting[:0]
	for _, r := range g.waiting {
		took, fits := g.fits(r.kind, nameOf(r.kind, r.Action))
		switch {
		case isClosed(r.gone):
		case !fits: // others of its kind turned out to be long
			r.end(rowEnd{alone: true})
		case len(l.rows) >= share || !l.take(r, took, longest):
			kept = append(kept, r)
		}
	}
	clear(g.waiting[len(kept):])
	g.waiting = kept
	return l.rows
}

// load is the rows of one shift. They have the same root, and their inputs are one tree, which must stay
// within its limits.
type load struct {
	rows           []*row
	length         time.Duration
	bytes, entries int64
}

// take adds a row that usually takes so long, if it fits into a shift of the given length. The first one
// always does.
func (l *load) take(r *row, took, longest time.Duration) bool {
	if len(l.rows) > 0 && (l.length+took > longest || len(l.rows) >= min(r.most, l.rows[0].most) || r.Action.Root != l.rows[0].Action.Root ||
		l.bytes+r.InputBytes > tree.DefaultLimits.Bytes/2 || l.entries+r.inputs > tree.DefaultLimits.Entries/2) {
		return false
	}
	l.rows = append(l.rows, r)
	l.length += max(took, time.Millisecond)
	l.bytes += r.InputBytes
	l.entries += r.inputs
	return true
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// build has the farm build one shift and gives each row its end. It calls answered if rows had their
// answers early.
func (g *gatherer) build(rows []*row, answered func()) {
	ends, err := g.server.shift(rows, answered)
	if err == nil {
		for i, r := range rows {
			r.end(ends[i])
		}
		return
	}
	g.server.config.Log.Info("a shift has no result; its actions are tried again", "actions", len(rows), "why", err)
	late := new(lateError)
	if errors.As(err, &late) && late.row < len(rows) {
		g.habits.learn(rows[late.row].kind, action.RowMillis*time.Millisecond)
		rows[late.row].end(rowEnd{alone: true})
		g.add(slices.Concat(rows[:late.row], rows[late.row+1:])...)
		return
	}
	most, differs := len(rows)/2, errors.Is(err, errDiffers)
	if differs {
		most = len(rows) / 4 // so that the action that differs is soon found
	}
	for _, r := range rows {
		r.random = r.random || differs
		if r.most = most; most < 1 || g.server.ctx.Err() != nil {
			r.end(rowEnd{alone: true})
		} else {
			g.add(r)
		}
	}
}

// errDiffers is wrapped if the results of a shift differ between machines, or each time. Which of its
// actions does that is found out by building them in smaller ones, and at last alone.
var errDiffers = errors.New("its results differ")

// lateError says that a row has hit a limit, which ended its shift.
type lateError struct {
	row    int
	status build.Status
}

func (e *lateError) Error() string { return fmt.Sprintf("action %d ended with %s", e.row, e.status) }

// shift has the farm build rows as one shift. The error says why they have no results.
func (s *Server) shift(rows []*row, answered func()) ([]rowEnd, error) {
	ctx := s.ctx
	var of []*action.Action
	var inputs int64
	for _, r := range rows {
		of = append(of, r.Action)
		inputs += r.InputBytes
	}
	a, blobs, err := action.NewShift(of)
	if err != nil {
		return nil, err
	}
	for d := range blobs {
		if d != a.Digest && d != a.Command && d != a.InputRoot { // the file in the input root
			inputs += d.Size
		}
	}
	for _, r := range rows {
		for d, raw := range r.Blobs {
			if d != r.Action.Digest && d != r.Action.Command { // the shift has these two
				blobs[d] = raw
			}
		}
	}
	if err := s.put(ctx, blobs); err != nil {
		return nil, err
	}
	info, err := s.config.Farm.Info(ctx)
	if err != nil {
		return nil, err
	}
	terms, err := s.terms(ctx, info, a, inputs)
	if err != nil {
		return nil, err
	}
	id, err := s.submit(ctx, blobs[a.Digest], terms, uint64(time.Now().UnixNano())) // never the same request as before
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if r.last != nil {
			continue // its client has an answer
		}
		r.job.change(func() { r.job.stage, r.job.build, r.job.shared = repb.ExecutionStage_EXECUTING, id, true })
	}
	b, err := s.await(ctx, &job{changed: make(chan struct{})}, id, true)
	var early *gavelv1.Build
	var given []rowEnd
	if err == nil && isEarly(b) {
		early = b
		given = s.answerEarly(ctx, rows, b)
		answered()
		b, err = s.verdict(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	if err := deliverable(b, terms.Order()); err != nil {
		return nil, err
	}
	if isRandom(b) {
		return nil, fmt.Errorf("build %x: %w", b.Id, errDiffers)
	}
	unread := func(e rowEnd) bool { return e.alone } // its log had not come by then
	if given != nil && bytes.Equal(b.Manifest, early.EarlyManifest) && !slices.ContainsFunc(given, unread) {
		for i := range given {
			given[i].build, given[i].last = b, nil
		}
		return given, nil
	}
	return s.split(ctx, rows, b)
}

// answerEarly gives the rows of a shift without a verdict their ends, but for those that failed.
func (s *Server) answerEarly(ctx context.Context, rows []*row, b *gavelv1.Build) []rowEnd {
	ends, err := s.split(ctx, rows, b)
	if err != nil {
		return nil // the verdict may be another
	}
	recorded := sync.OnceValue(func() bool { return s.record(ctx, b, true) })
	for i, r := range rows {
		if e := ends[i]; r.last == nil && !e.alone && s.mayGive(e.manifest) && recorded() {
			last := make(chan rowEnd, 1)
			e.last = last
			r.done <- e
			r.last, r.gone = last, nil // it needs its verdict, whoever has gone
		}
	}
	return ends
}

// split returns the results of a shift's rows.
func (s *Server) split(ctx context.Context, rows []*row, b *gavelv1.Build) ([]rowEnd, error) {
	m, err := s.manifest(ctx, b)
	if err != nil {
		return nil, err
	}
	log, whole := s.log(ctx, [32]byte(b.Id), true, maxShiftLogBytes)
	printed, last := action.ReadRowLogs(log)
	if m.Status.ResourceLimit() && whole && last >= 0 {
		return nil, &lateError{last, m.Status} // it is the last in the log
	}
	results, err := action.Split(m, len(rows), func(d cas.Digest) ([]byte, error) { return s.read(ctx, d, build.MaxManifestBytes) })
	if err != nil {
		return nil, fmt.Errorf("build %x, %s: %w", b.Id, m.Status, err)
	}
	var together time.Duration
	for _, p := range printed {
		together += p.Took
	}
	atOnce := min(max(1, float64(together)/float64(time.Duration(runMillis(b))*time.Millisecond)), action.MaxRowsAtOnce)
	ends := make([]rowEnd, len(rows))
	for i, r := range rows {
		p, whole := printed[i]
		if ends[i] = (rowEnd{alone: !whole, build: b, number: i, manifest: results[i], log: p.Text}); whole {
			s.shifts.habits.learnBeside(r.kind, p.Took, time.Duration(float64(p.Took)/atOnce))
		}
	}
	return ends, nil
}
