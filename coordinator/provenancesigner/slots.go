package provenancesigner

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"gavel/raftfsm/build"
)

const (
	// atOnce is how many calls are served at a time. Each may hold a whole graph in memory.
	atOnce = 4
	// ofOneAccount is how many calls of one account are served at once. The account's further calls wait for its own calls
	// to end, and do not delay other accounts.
	ofOneAccount = 2
)

// slots limits the number of concurrent calls, in total and per account.
type slots struct {
	all *semaphore.Weighted

	mu     sync.Mutex
	shares map[build.ID]*share // of the accounts that have calls
}

type share struct {
	*semaphore.Weighted
	calls int // served or waiting; slots.mu guards it
}

func newSlots() *slots {
	return &slots{all: semaphore.NewWeighted(atOnce), shares: map[build.ID]*share{}}
}

// take waits for a free slot. It fails only if ctx ends.
func (s *slots) take(ctx context.Context, account build.ID) (release func(), err error) {
	own := s.count(account, 1)
	if err = own.Acquire(ctx, 1); err == nil {
		if err = s.all.Acquire(ctx, 1); err != nil {
			own.Release(1)
		}
	}
	if err != nil {
		s.count(account, -1)
		return nil, err
	}
	return func() {
		s.all.Release(1)
		own.Release(1)
		s.count(account, -1)
	}, nil
}

// count adjusts the number of an account's calls by `calls`, and returns the account's semaphore.
func (s *slots) count(account build.ID, calls int) *share {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.shares[account]
	if own == nil {
		own = &share{Weighted: semaphore.NewWeighted(ofOneAccount)}
		s.shares[account] = own
	}
	if own.calls += calls; own.calls == 0 {
		delete(s.shares, account)
	}
	return own
}
