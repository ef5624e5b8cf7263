package worker

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/store/du"
	"gavel/worker/engine"
)

// A direct answer is the result of an action that the worker ran at a coordinator's request, without an
// assignment. The farm later assigns the same action to this worker as one row of a shift (a batch of
// actions). The worker keeps the answer until then, so that it need not run the row again. Large outputs
// stay in their work directory, and the rest of the answer is in memory. A restart therefore loses the
// answers, and the worker runs those rows again.
const (
	// maxAnswers is how many results of direct answers the worker stores at most. A result is needed only until the farm
	// assigns the build that contains its action. A client gets far fewer answers in that time.
	maxAnswers = 4096
	// maxAnswerBytes limits the size of the kept answers. A byte in memory counts
	// as memoryWeight bytes on disk.
	maxAnswerBytes = 512 << 20
	memoryWeight   = 16
	// answerAge is how long the worker keeps the result of a direct answer. The coordinator later submits the answered
	// action as part of a build, which reuses that result. The time is long enough for the coordinator to restart before it
	// submits the build.
	answerAge = time.Hour
)

// answerKey identifies a result by its action and by the account that may use the result.
type answerKey struct {
	account string
	action  cas.Digest
}

// answer is the kept result of an action that the worker answered directly.
type answer struct {
	engine.EndedRow
	dir               string // the job's directory
	class             string // the worker's class, and behind it the sandbox profile
	started, finished time.Time
	ran               time.Duration
	small             contents
	bytes             int64
}

// answers holds the direct answers that the worker keeps.
type answers struct {
	mu           sync.Mutex
	byKey        caches.LRU[answerKey, *answer] // oldest first; a lookup does not change the order
	bytes, limit int64
}

// answerBytes returns how many bytes the stored results of direct answers may take. That is an eighth of CacheBytes,
// but at most maxAnswerBytes.
func (c *Config) answerBytes() int64 { return min(maxAnswerBytes, c.CacheBytes/8) }

func newAnswers(limit int64) *answers {
	k := &answers{limit: limit}
	k.byKey = caches.NewUnlockedLRU(maxAnswers+1, func(_ answerKey, a *answer) { k.bytes -= a.bytes })
	return k
}

// keep stores a direct answer and takes over its job's directory. It replaces
// an earlier answer to the same action.
func (k *answers) keep(j *Job, p *Product, log []byte) {
	a := &answer{
		EndedRow: engine.EndedRow{Result: p.Manifest, Log: action.RowLog{Took: p.Finished.Sub(p.Started), Text: log}},
		dir:      j.Dir, class: j.class + j.profile.String(), started: p.Started, finished: p.Finished, ran: p.ran, small: p.localResult(j).small,
	}
	inMemory := len(p.Manifest.Bytes()) + len(log) + len(p.localResult(j).encodedAnnex())
	for _, raw := range a.small {
		inMemory += len(raw)
	}
	a.bytes = du.Bytes(j.Dir) + memoryWeight*int64(inMemory)
	if p.Annex != nil {
		a.Run = p.Annex.Runs[0]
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

// remove removes an answer and returns it, or nil if there is none. The caller holds k.mu.
func (k *answers) remove(key answerKey) *answer {
	a, _ := k.byKey.Peek(key)
	k.byKey.Remove(key)
	return a
}

// discard deletes an answer's files. It does nothing if a is nil.
func (a *answer) discard() {
	if a != nil {
		_ = os.RemoveAll(a.dir) // the next start removes any leftovers
	}
}

// tidy deletes the oldest answers until the rest are within the limits.
func (k *answers) tidy(now time.Time) {
	for {
		k.mu.Lock()
		key, a, ok := k.byKey.GetOldest()
		if ok = ok && (k.byKey.Len() > maxAnswers || k.bytes > k.limit || now.Sub(a.finished) > answerAge); ok {
			k.byKey.Remove(key)
		}
		k.mu.Unlock()
		if !ok {
			return
		}
		a.discard()
	}
}

// coverAll reports whether each action in `rows` has its own stored direct answer. An answer counts only if it was made
// for this account, and with the tools that `class` identifies.
func (k *answers) coverAll(account, class string, rows []*action.Action) bool {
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

// answeredRows holds the results that a build of many short actions (rows) can reuse. The worker has already run these
// actions to give direct answers, so they need not run again.
type answeredRows struct {
	ended             map[int]engine.EndedRow
	times             rowTimes
	small             contents
	started, finished time.Time // start of the first row and end of the last
}

// use reuses stored direct answers for a build of many short actions, which are passed as `rows`. It moves the outputs
// of the answered actions into the directory `job`, and removes those answers from k. An answer is reused only if it
// was made for the same account, and with the same tools (class).
func (k *answers) use(account, class string, rows []*action.Action, job string) (answeredRows, error) {
	dir := filepath.Join(job, outputsName)
	out := answeredRows{ended: map[int]engine.EndedRow{}, times: rowTimes{}, small: contents{}}
	if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, action.RowOutputs(0))), 0o755); err != nil {
		return out, fmt.Errorf("creating the directory for the shift's rows: %w", err)
	}
	for i, r := range rows {
		k.mu.Lock()
		a := k.remove(answerKey{account, r.Digest})
		k.mu.Unlock()
		if a != nil && a.class == class && spoolIn(job).TakeRun(spoolIn(a.dir), &a.Run) == nil &&
			os.Rename(filepath.Join(a.dir, outputsName), filepath.Join(dir, action.RowOutputs(i))) == nil {
			out.ended[i], out.times[i] = a.EndedRow, a.ran
			maps.Copy(out.small, a.small)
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

// widen corrects the start and finish times in p for actions that ran earlier, as direct answers. If there are any, the
// start becomes that of the first. The argument `rows` is the number of actions in the build. If all of them ran
// earlier, the finish becomes that of the last.
func (r answeredRows) widen(p *Product, rows int) {
	if len(r.ended) > 0 {
		p.Started = r.started
	}
	if len(r.ended) == rows {
		p.Finished = r.finished
	}
}

// useAnswers returns a function that reuses stored direct answers for an assignment of many short actions. The function
// moves the outputs of the answered actions into the job's directory. useAnswers returns nil if the assignment has no
// direct answers.
func (w *executor) useAnswers(l assignment) func([]*action.Action, string) (answeredRows, error) {
	if !l.answered {
		return nil
	}
	return func(rows []*action.Action, dir string) (answeredRows, error) {
		return w.answers.use(l.account, w.classes.beginBuild()()+l.profile.String(), rows, dir)
	}
}

// slotsFor returns the slots for which an assignment must queue, which are normally w.slots. The exception is a build
// of many short actions that this worker has all run already for direct answers. No command will run then, so slotsFor
// returns a new, free slot.
func (w *executor) slotsFor(ctx context.Context, l assignment) *slots {
	if !l.answered {
		return w.slots
	}
	var rows []*action.Action
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err == nil {
		rows, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return w.blobs.Read(ctx, d) })
	}
	if err != nil || !w.answers.coverAll(l.account, w.classes.beginBuild()()+l.profile.String(), rows) {
		return w.slots // the build reports any error once it has a slot
	}
	return newSlots(1)
}
