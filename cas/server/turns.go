package server

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// turns bounds the uploads of one kind that go on at once. Further ones wait, in the order in which they came.
type turns struct {
	each int           // how many one account may have
	all  chan struct{} // has a token for each turn that is taken

	mu sync.Mutex
	by map[[32]byte]*share // guarded by mu
}

// share is the turns of one account.
type share struct {
	taken chan struct{}
	users int // that have a turn or wait for one; guarded by turns.mu
}

func newTurns(each, all int) *turns {
	return &turns{each: each, all: make(chan struct{}, all), by: map[[32]byte]*share{}}
}

// take waits for a turn. It waits for the account's own uploads as long as ctx lasts, and for those of other accounts
// at most othersPatience.
func (t *turns) take(ctx context.Context, account [32]byte) (release func(), err error) {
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
	case <-time.After(othersPatience):
		err = status.Error(codes.Unavailable, "this server is busy with the uploads of other accounts; try again")
	case <-ctx.Done():
		err = ctx.Err()
	}
	giveBack()
	return nil, err
}

func (t *turns) join(account [32]byte) *share {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.by[account]
	if own == nil {
		own = &share{taken: make(chan struct{}, t.each)}
		t.by[account] = own
	}
	own.users++
	return own
}

func (t *turns) leave(account [32]byte, own *share) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if own.users--; own.users == 0 {
		delete(t.by, account)
	}
}
