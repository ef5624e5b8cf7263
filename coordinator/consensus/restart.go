package consensus

import (
	"sync"
	"sync/atomic"
	"time"
)

// restart pauses farm time after an outage of all coordinators. The workers may have been down too, and may start later
// than the coordinators. Without the pause, they would be fined for assignments that expire in between.
type restart struct {
	unrenewed func() bool // Config.Unrenewed

	followed atomic.Bool // this process has known another leader
	replayed atomic.Bool // an entry that this node proposed is applied, and so are all before it

	mu    sync.Mutex
	began time.Time // guarded by mu
	over  bool      // guarded by mu
}

// pausesTime reports whether farm time must stay paused after a restart. Only a leader calls it. After it has returned false
// once, it always returns false.
func (r *restart) pausesTime() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.over:
	case r.unrenewed == nil || r.followed.Load():
		r.over = true
	case r.replayed.Load():
		if r.began.IsZero() {
			r.began = time.Now()
		}
		r.over = time.Since(r.began) >= restartTimeout || !r.unrenewed()
	}
	return !r.over
}
