// Package uptimehistory records the spans of wall-clock time in which a node has run. A node uses the record to expire data
// only after it has really run for the retention period, so a jump of the clock deletes nothing. The package never sets
// or corrects the wall clock.
package uptimehistory

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
)

const (
	// File is the name of the file, in a node's directory, that records when the node has run.
	File = "uptime"
	// Skew is the largest step of the wall clock that is treated as elapsed time and not as a jump. Nodes whose clocks
	// differ by more refuse each other.
	Skew = 2 * time.Minute
	// usualPause is the longest downtime between a stop and a start that the node does not log.
	usualPause = 24 * time.Hour
	// checkEvery is the interval at which the wall clock is checked for a jump. A jump is logged and saved at once.
	// Otherwise the record is saved at every checksPerSave-th check, so a crash loses at most that much of the recorded
	// running time.
	checkEvery    = time.Minute
	checksPerSave = 10
	// maxSpans limits the number of recorded spans. It is enough for one start a day for ten years.
	maxSpans = 4096
	// maxDoubt keeps sums of durations from overflowing.
	maxDoubt = 100 * 365 * 24 * time.Hour
)

// span is an interval, in Unix milliseconds, during which the node ran and its clock did not jump.
type span struct{ From, Until int64 }

// Clock records when one node has run. It is safe for concurrent use. A nil Clock trusts the wall clock: its Doubt is
// always 0.
type Clock struct {
	path   string
	log    *slog.Logger
	wall   func() time.Time
	jumped atomic.Bool // since the last save

	mu     sync.Mutex // guards what follows
	spans  []span     // the oldest first; never empty
	looked time.Time  // when the last span was extended, by the monotonic clock
}

// Open reads the uptime record at path. If there is no readable record, the Clock trusts the wall clock.
func Open(path string, log *slog.Logger) *Clock { return open(path, log, time.Now) }

func open(path string, log *slog.Logger, wall func() time.Time) *Clock {
	c := &Clock{path: path, log: log, wall: wall, looked: time.Now()}
	if raw, err := os.ReadFile(path); err != nil || json.Unmarshal(raw, &c.spans) != nil || len(c.spans) == 0 {
		now := wall().UnixMilli()
		c.spans = []span{{now, now}}
	}
	if step := c.advance(); step < -Skew || step > usualPause {
		log.Warn("the clock has jumped since this node last ran, or the node was off for that long. Nothing is deleted for the jump", "by", step.Round(time.Second).String())
	}
	c.save()
	return c
}

// advance extends the last span to the present, or starts a new span if the wall clock has jumped. It returns how far the
// wall clock has stepped since the last call, compared with the monotonic clock. The caller must hold mu.
func (c *Clock) advance() (step time.Duration) {
	now, last, ran := c.wall().UnixMilli(), &c.spans[len(c.spans)-1], time.Since(c.looked)
	c.looked = c.looked.Add(ran)
	if step = time.UnixMilli(now).Sub(time.UnixMilli(last.Until).Add(ran)); step.Abs() <= Skew {
		last.Until = now
		return step
	}
	// The time since the last look belongs to neither span, because the moment of the jump is not known.
	c.spans = append(c.spans[max(0, len(c.spans)+1-maxSpans):], span{now, now})
	c.jumped.Store(true)
	return step
}

// Doubt returns the extra time to add to a retention period because of clock jumps and downtime. If data is older than
// period plus Doubt by the wall clock, the node has run for the whole period since the data was written. Doubt is 0 if
// the node has just run for that whole period with neither a jump nor downtime.
func (c *Clock) Doubt(period time.Duration) time.Duration {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if step := c.advance(); step.Abs() > Skew {
		c.log.Warn("the clock has jumped, or the machine has slept. Nothing is deleted for the jump", "by", step.Round(time.Second).String())
	}
	if period == 0 {
		return 0
	}
	left := period.Milliseconds()
	plain := c.spans[len(c.spans)-1].Until - left
	earliest, i := plain, len(c.spans)-1 // the earliest time that the clock has shown in the period
	for ; i > 0 && c.spans[i].Until-c.spans[i].From < left; i-- {
		earliest, left = min(earliest, c.spans[i].From), left-max(0, c.spans[i].Until-c.spans[i].From)
	}
	return time.Duration(max(0, min(plain-min(earliest, c.spans[i].Until-left), maxDoubt.Milliseconds()))) * time.Millisecond
}

// Age returns the wall-clock age at which data with a given retention period may be deleted: period plus Doubt. A
// period of 0 means for ever, and Age then returns 0.
func (c *Clock) Age(period time.Duration) time.Duration { return period + c.Doubt(period) }

// Start keeps the file up to date until stop is called.
func (c *Clock) Start() (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	var keeping sync.WaitGroup
	keeping.Go(func() {
		for looks, running := 1, true; running; looks++ {
			running = retry.Pause(ctx, checkEvery)
			c.Doubt(0)
			if !running || looks%checksPerSave == 0 || c.jumped.Load() {
				c.save()
			}
		}
	})
	return func() error { cancel(); keeping.Wait(); return nil }
}

// save writes the record to its file, and ignores errors. After a failed write or a crash, the time since the last save
// counts as downtime.
func (c *Clock) save() {
	c.mu.Lock()
	raw, _ := json.Marshal(c.spans) // numbers always encode
	c.jumped.Store(false)
	c.mu.Unlock() // a disk may hang
	_ = durable.File{}.Write(c.path, raw)
}

// Ahead reports whether a recorded time lies so far in the future that a wrong clock has written it.
func Ahead(recorded time.Time) bool { return time.Until(recorded) > Skew }
