package receivedresults

import (
	"sync"
	"time"

	"gavel/raftfsm/build"
)

const (
	// dailyBytes limits the records that one account may create through one coordinator in a day. That is about five
	// million cache hits. Each part is charged partBytes extra, because it may start a new record.
	dailyBytes = 1 << 30
	partBytes  = 128
	// invocationBytes limits the record of one invocation, because it is read into memory in one piece. A larger record is
	// marked as torn (incomplete).
	invocationBytes = 128 << 20
)

// quota keeps an account from filling the coordinators' disks with records. A restart resets it.
type quota struct {
	mu   sync.Mutex // guards what follows
	day  time.Time
	used map[build.ID]int
}

// take charges a record part of the given size to an account's daily quota. It returns false if the quota does not
// allow the part.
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
