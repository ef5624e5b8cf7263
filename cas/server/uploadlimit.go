package server

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// uploadLimiter limits the number of concurrent uploads of one kind, in total and per account. Further uploads wait in order of
// arrival.
type uploadLimiter struct {
	each int           // how many one account may have
	all  chan struct{} // has a token for each turn that is taken

	mu sync.Mutex
	by map[[32]byte]*accountSlots // guarded by mu
}

// accountSlots counts the upload slots that one account uses.
type accountSlots struct {
	taken chan struct{}
	users int // that have a turn or wait for one; guarded by uploadLimiter.mu
}

func newUploadLimiter(each, all int) *uploadLimiter {
	return &uploadLimiter{each: each, all: make(chan struct{}, all), by: map[[32]byte]*accountSlots{}}
}

// acquire waits for an upload slot. If the account is at its own limit, acquire waits until ctx ends. If all of the
// server's slots are taken, it waits at most othersTimeout.
func (t *uploadLimiter) acquire(ctx context.Context, account [32]byte) (release func(), err error) {
	own := t.join(account)
	select {
	case own.taken <- struct{}{}:
	case <-ctx.Done():
		t.leave(account, own)
		return nil, ctx.Err()
	}
	giveBack := func() {
		<-own.taken
		t.leave(account, own)
	}
	select {
	case t.all <- struct{}{}:
		return func() { <-t.all; giveBack() }, nil
	case <-time.After(othersTimeout):
		err = status.Error(codes.Unavailable, "this server is busy with the uploads of other accounts; try again")
	case <-ctx.Done():
		err = ctx.Err()
	}
	giveBack()
	return nil, err
}

func (t *uploadLimiter) join(account [32]byte) *accountSlots {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.by[account]
	if own == nil {
		own = &accountSlots{taken: make(chan struct{}, t.each)}
		t.by[account] = own
	}
	own.users++
	return own
}

func (t *uploadLimiter) leave(account [32]byte, own *accountSlots) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if own.users--; own.users == 0 {
		delete(t.by, account)
	}
}
