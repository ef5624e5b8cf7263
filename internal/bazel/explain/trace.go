package explain

import (
	"cmp"
	"context"
	"errors"
	"math/big"
	"path"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// Question asks why some actions of an invocation ran.
type Question struct {
	Run   *Run
	Asked []*gavelv1.InvocationNote // of Run.Actions
	// Earlier returns the next earlier invocation in which to search for previous runs of an action, the best candidate
	// first. It returns nil when there are no more.
	Earlier func(context.Context) (*Run, error)
	// Readable reports whether the asker may read an action. Otherwise its values are withheld.
	Readable func(context.Context, *Action) bool
	// Subject, if not empty, is the subject of the explanation's sentences. The default is the number of actions, such as
	// "3 actions".
	Subject string
	// Page returns the URL path of the web page that shows an action.
	Page func(*gavelv1.InvocationNote) string
	// CacheMiss, unless nil, returns why the cache did not answer an action with its equal earlier run, or "".
	CacheMiss func(ctx context.Context, earlier, now *gavelv1.InvocationNote) string
	// Timeout limits the duration of the trace. Actions that were not compared in time get the reason NotCompared.
	Timeout time.Duration
}

// finding records why one action ran.
type finding struct {
	reason  string  // beside its changes; may be empty
	direct  big.Int // a bit for each change of tracer.causes that the action itself has
	causes  big.Int // these, and the changes that came through the outputs of other actions
	earlier *predecessor
	own     []Change // its first changes
	changes int      // how many it has

	reportOf *gavelv1.InvocationNote // the test whose report the action writes, or nil
}

// tracer holds the state for answering one Question, which asks why some actions ran.
type tracer struct {
	Question
	Comparer
	history  history
	findings map[*gavelv1.InvocationNote]*finding
	causes   []Change
	numbers  map[Change]int // in causes

	producers map[string]*gavelv1.InvocationNote   // by output
	unread    map[string][]*gavelv1.InvocationNote // those that are not in producers, by the directory of their first output
	tests     map[identity]*gavelv1.InvocationNote // see testOf
	failure   error                                // of the store
}

// Trace explains why the actions in q ran. It follows each changed input to the action that produced it, until it
// reaches a change that no action of the invocation has produced.
func Trace(ctx context.Context, q Question) (*gavelv1.Explanation, error) {
	t := &tracer{Question: q, history: history{next: q.Earlier}, findings: map[*gavelv1.InvocationNote]*finding{}, numbers: map[Change]int{}}
	bounded, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	e := new(gavelv1.Explanation)
	var executed []*gavelv1.InvocationNote
	for _, n := range q.Asked {
		if n.Kind == gavelv1.InvocationNote_KIND_CACHED {
			e.Cached++
			continue
		}
		t.explain(bounded, n)
		executed = append(executed, n)
	}
	if err := errors.Join(ctx.Err(), t.failure); err != nil {
		return nil, err
	}
	t.summarise(e, executed)
	return e, nil
}

// explain returns the finding for an action, and caches it. If the actions form a cycle, which happens only with false
// notes, it may return an unfinished finding.
func (t *tracer) explain(ctx context.Context, n *gavelv1.InvocationNote) *finding {
	f := t.findings[n]
	if f != nil {
		return f
	}
	f = new(finding)
	t.findings[n] = f
	d, err := t.compare(ctx, n, f)
	if err != nil {
		f.reason = NotCompared
		if cas.StoreFailed(err) && ctx.Err() == nil {
			t.failure = err
		}
		return f
	}
	if d.More {
		d.Changes = append(d.Changes, furtherInputs)
	}
	f.own, f.changes = slices.Clone(d.Changes[:min(len(d.Changes), maxListedChanges)]), len(d.Changes)
	if test := f.reportOf; test != nil && test.Kind != gavelv1.InvocationNote_KIND_CACHED {
		from := t.explain(ctx, test)
		f.reason = from.reason
		f.causes.Set(&from.causes)
		return f
	}
	for _, c := range d.Changes {
		if from := t.origin(ctx, n, c); from != nil {
			f.causes.Or(&f.causes, &from.causes)
			continue
		}
		if c.Kind == File {
			c.Name, _ = outsideRunfiles(c.Name)
		}
		f.direct.SetBit(&f.direct, t.number(c), 1)
	}
	f.causes.Or(&f.causes, &f.direct)
	return f
}

// origin returns the finding for the action that produced the changed input c of n. It returns nil if c is a root
// cause: either no other action produced the file, or no change explains why the producer ran.
func (t *tracer) origin(ctx context.Context, n *gavelv1.InvocationNote, c Change) *finding {
	if c.Kind != File || c.How != Changed {
		return nil
	}
	_, places := outsideRunfiles(c.Name)
	for _, file := range places {
		if made := t.producerOf(ctx, file); made != nil && made != n {
			if from := t.explain(ctx, made); from.causes.Sign() != 0 {
				return from
			}
		}
	}
	return nil
}

// furtherInputs is a placeholder for the changed inputs that a comparison omitted because of a limit.
var furtherInputs = Change{Kind: File, How: Changed}

func (t *tracer) number(c Change) int {
	if _, known := t.numbers[c]; !known && len(t.causes) >= maxCauses {
		c = furtherInputs
	}
	if _, known := t.numbers[c]; !known {
		t.numbers[c], t.causes = len(t.causes), append(t.causes, c)
	}
	return t.numbers[c]
}

// compare compares the action that n describes with its earlier run. It records in f that earlier run, and the reason
// why the action ran again. It returns the changes, without the values that the caller may not see.
func (t *tracer) compare(ctx context.Context, n *gavelv1.InvocationNote, f *finding) (d Difference, _ error) {
	a, err := t.Run.read(ctx, n)
	if err != nil && !errors.Is(err, cas.ErrNotFound) {
		return d, err
	}
	if a != nil && a.writesTestReport() {
		f.reportOf = t.testOf(n)
	}
	switch f.earlier, err = t.history.find(ctx, n, a); {
	case err != nil:
		return d, err
	case f.earlier == nil:
		f.reason = New
		return d, nil
	}
	before := f.earlier.action
	f.earlier.action = nil // commands are large
	if d.Gone = a == nil || before == nil; !d.Gone {
		d, err = t.Compare(ctx, before, a)
	}
	switch {
	case d.Gone:
		f.reason = Gone
	case len(d.Changes) > 0:
	case f.earlier.note.Kind == gavelv1.InvocationNote_KIND_FAILED:
		f.reason = Failed
	case a.uncacheable || before.uncacheable:
		f.reason = Uncacheable
	default:
		f.reason = Same
		if t.CacheMiss != nil {
			f.reason = cmp.Or(t.CacheMiss(ctx, f.earlier.note, n), Same)
		}
	}
	if len(d.Changes) > 0 && !(t.Readable(ctx, before) && t.Readable(ctx, a)) {
		for i, c := range d.Changes {
			d.Changes[i] = c.withheld()
		}
	}
	return d, err
}

// producerOf returns the action of the invocation that has made a file or a directory above it, or nil.
func (t *tracer) producerOf(ctx context.Context, file string) *gavelv1.InvocationNote {
	if t.producers == nil {
		t.indexProducers(ctx)
	}
	for ; file != "." && file != "/"; file = path.Dir(file) {
		for dir := path.Dir(file); t.producers[file] == nil && len(t.unread[dir]) > 0; t.unread[dir] = t.unread[dir][1:] {
			t.addOutputs(ctx, t.unread[dir][0])
		}
		if n := t.producers[file]; n != nil {
			return n
		}
	}
	return nil
}

// indexProducers builds the map from each output to the action that made it. It reads the full lists of outputs only
// for actions that were executed, and spends at most a third of t.Timeout on that.
//
// Cache hits are numerous and seldom explain a change, so they are indexed by their first output only. Their other
// outputs are read later, if a changed file is in the same directory as that first output.
func (t *tracer) indexProducers(ctx context.Context) {
	t.producers, t.unread = map[string]*gavelv1.InvocationNote{}, map[string][]*gavelv1.InvocationNote{}
	until, left := time.Now().Add(t.Timeout/3), maxProducers
	for _, n := range t.Run.Actions {
		if n.Kind != gavelv1.InvocationNote_KIND_CACHED && left > 0 && time.Now().Before(until) {
			left--
			t.addOutputs(ctx, n)
		} else {
			t.producers[n.Output] = n
			t.unread[path.Dir(n.Output)] = append(t.unread[path.Dir(n.Output)], n)
		}
	}
}

func (t *tracer) addOutputs(ctx context.Context, n *gavelv1.InvocationNote) {
	a, err := t.Run.read(ctx, n)
	if err != nil {
		return // its outputs then count as causes themselves
	}
	for _, out := range a.outputs {
		if t.work++; t.work <= maxWork {
			t.producers[out] = n
		}
	}
}
