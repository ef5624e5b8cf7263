package worker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"gavel/api/action"
	"gavel/cas"
	"gavel/worker/engine"
)

// A direct answer is the builder's run of a row. The worker keeps its result until the farm assigns the shift.
// The outputs stay in the work directory in which they were made, and the rest is in memory. So a restart
// loses them, and the worker runs those rows again.
const (
	// maxAnswers is many times what a client can be given before its shifts are assigned.
	maxAnswers = 4096
	// maxAnswerBytes bounds the outputs on the disk. A byte in memory counts as memoryWeight of them.
	maxAnswerBytes = 512 << 20
	memoryWeight   = 16
	// answerAge is enough for a coordinator to restart and submit the shift.
	answerAge = time.Hour
)

// answerKey says for whom a result may be used.
type answerKey struct {
	account string
	action  cas.Digest
}

// answer is the result of a direct answer.
type answer struct {
	engine.EndedRow
	dir               string // of its job
	class             string
	started, finished time.Time
	ran               time.Duration
	bytes             uint64
}

// answers are the kept results of direct answers.
type answers struct {
	mu    sync.Mutex
	byKey *simplelru.LRU[answerKey, *answer] // oldest first: no use makes one newer
	bytes uint64
}

func newAnswers() *answers {
	k := new(answers)
	k.byKey, _ = simplelru.NewLRU(maxAnswers+1, func(_ answerKey, a *answer) { k.bytes -= a.bytes }) // fails only without a size
	return k
}

// keep takes over the directory of a direct answer's job. An earlier answer to the same action goes.
func (k *answers) keep(j *Job, p *Product, log []byte) {
	a := &answer{
		EndedRow: engine.EndedRow{Result: p.Manifest, Log: action.RowLog{Took: p.Finished.Sub(p.Started), Text: log}},
		dir:      j.Dir, class: j.class, started: p.Started, finished: p.Finished, ran: p.ran,
	}
	s := p.Manifest.Summarise()
	a.bytes = s.OutputBytes + memoryWeight*(s.ManifestBytes+uint64(len(log)))
	if p.Annex != nil {
		a.Run = p.Annex.Runs[0]
		x := p.Annex.Name()
		a.bytes += x.BlobBytes + memoryWeight*x.Bytes
	}
	key := answerKey{j.Account, j.Action}
	k.mu.Lock()
	earlier := k.remove(key)
	k.byKey.Add(key, a)
	k.bytes += a.bytes
	k.mu.Unlock()
	earlier.discard()
	k.tidy(p.Finished)
}

// remove takes an answer out; k.mu is held. It returns nil if there is none.
func (k *answers) remove(key answerKey) *answer {
	a, _ := k.byKey.Peek(key)
	k.byKey.Remove(key)
	return a
}

// discard deletes the files of an answer, which may be nil.
func (a *answer) discard() {
	if a != nil {
		_ = os.RemoveAll(a.dir) // the next start removes what stays
	}
}

// tidy deletes the oldest answers until the rest is within the limits.
func (k *answers) tidy(now time.Time) {
	for {
		k.mu.Lock()
		key, a, ok := k.byKey.GetOldest()
		if ok = ok && (k.byKey.Len() > maxAnswers || k.bytes > maxAnswerBytes || now.Sub(a.finished) > answerAge); ok {
			k.byKey.Remove(key)
		}
		k.mu.Unlock()
		if !ok {
			return
		}
		a.discard()
	}
}

// cover reports whether every row has an answer that was made with the tools of a class.
func (k *answers) cover(account, class string, rows []*action.Action) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	seen := map[cas.Digest]bool{}
	for _, r := range rows {
		if a, ok := k.byKey.Peek(answerKey{account, r.Digest}); !ok || a.class != class || seen[r.Digest] {
			return false
		}
		seen[r.Digest] = true
	}
	return true
}

// answeredRows are the rows of a shift that need no run.
type answeredRows struct {
	ended             map[int]engine.EndedRow
	times             rowTimes
	started, finished time.Time // of the first and of the last
}

// use moves the outputs of the rows that have answers to their places in a job's directory, and forgets those answers.
func (k *answers) use(account, class string, rows []*action.Action, job string) (answeredRows, error) {
	dir := filepath.Join(job, outputsName)
	out := answeredRows{ended: map[int]engine.EndedRow{}, times: rowTimes{}}
	if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, action.RowOutputs(0))), 0o755); err != nil {
		return out, fmt.Errorf("making the directory of the rows: %w", err)
	}
	for i, r := range rows {
		k.mu.Lock()
		a := k.remove(answerKey{account, r.Digest})
		k.mu.Unlock()
		if a != nil && a.class == class && spoolIn(job).TakeRun(spoolIn(a.dir), &a.Run) == nil &&
			os.Rename(filepath.Join(a.dir, outputsName), filepath.Join(dir, action.RowOutputs(i))) == nil {
			out.ended[i], out.times[i] = a.EndedRow, a.ran
			if out.started.IsZero() || a.started.Before(out.started) {
				out.started = a.started
			}
			if a.finished.After(out.finished) {
				out.finished = a.finished
			}
		}
		a.discard()
	}
	return out, nil
}

// widen makes the times of a shift's product those from the start of its first row to the end of its last.
func (r answeredRows) widen(p *Product, rows int) {
	if len(r.ended) > 0 {
		p.Started = r.started
	}
	if len(r.ended) == rows {
		p.Finished = r.finished
	}
}

// useAnswers returns what puts the kept answers into an assignment's shift, or nil if it may have none.
func (w *workshop) useAnswers(l assignment) func([]*action.Action, string) (answeredRows, error) {
	if !l.answered {
		return nil
	}
	return func(rows []*action.Action, dir string) (answeredRows, error) {
		return w.answers.use(l.account, w.classes.beginBuild()(), rows, dir)
	}
}

// slotsFor returns the slots in whose queue an assignment waits. A shift whose rows all have answers runs nothing,
// so it gets a slot of its own.
func (w *workshop) slotsFor(ctx context.Context, l assignment) *slots {
	if !l.answered {
		return w.slots
	}
	var rows []*action.Action
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err == nil {
		rows, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return w.blobs.Read(ctx, d) })
	}
	if err != nil || !w.answers.cover(l.account, w.classes.beginBuild()(), rows) {
		return w.slots // the build in the slot reports the error
	}
	return newSlots(1)
}
