package answers

import (
	"sync"
	"time"

	"gavel/raftfsm/build"
)

const (
	// dailyBytes bounds the records that one account makes through one coordinator in a day. That is some five million
	// cache hits. Each part counts with partBytes more, because it may begin a record.
	dailyBytes = 1 << 30
	partBytes  = 128
	// invocationBytes bounds the record of one invocation, which is read whole. Beyond it the record is torn.
	invocationBytes = 128 << 20
)

// quota keeps an account from filling the coordinators' disks with records. A restart begins it anew.
type quota struct {
	mu   sync.Mutex // guards what follows
	day  time.Time
	used map[build.ID]int
}

// take reports whether an account may add a part of this size.
func (q *quota) take(account build.ID, sizeBytes int, now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if day := now.Truncate(24 * time.Hour); !day.Equal(q.day) {
		q.day, q.used = day, map[build.ID]int{}
	}
	if q.used[account]+sizeBytes+partBytes > dailyBytes {
		return false
	}
	q.used[account] += sizeBytes + partBytes
	return true
}
