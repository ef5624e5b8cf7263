package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"gavel/internal/base/webproxy"
)

// entrant is one of the parallel attempts to connect to a coordinator that make up a race.
type entrant struct {
	at   int // index in the list of endpoints
	conn *link
	open bool // the connection existed before the race, and calls may be using it
	took time.Duration
	err  error
}

// race is one round of parallel connection attempts to the coordinators. The first coordinator that answers wins.
type race struct {
	without map[int]bool  // the endpoints that the race skips
	over    chan struct{} // closed when the race ends
	err     error         // set if all attempts failed; read it only after the channel `over` is closed
}

// joinRace returns the running round of connection attempts (the race). If no race is running, joinRace creates one and
// returns own = true. The caller must then run that race.
func (f *failover) joinRace(tried map[int]bool) (r *race, own bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.racing != nil {
		return f.racing, false
	}
	f.racing = &race{without: maps.Clone(tried), over: make(chan struct{})}
	return f.racing, true
}

// finishRace ends a round of connection attempts, and passes err to the calls that wait for the round. The argument
// `whole` is false if the round was cut short because the call that started it was cancelled or timed out. The waiting
// calls then do not get err, because they may still have time to try again.
func (f *failover) finishRace(r *race, err error, whole bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if whole {
		r.err = err
	}
	f.racing = nil
	close(r.over)
}

// covers reports whether this round of connection attempts contacted every endpoint that a call still wants to try. The
// argument `tried` holds the endpoints that the call skips. If the result is true, the round's error also applies to
// that call.
func (r *race) covers(tried map[int]bool) bool {
	for at := range r.without {
		if !tried[at] {
			return false
		}
	}
	return true
}

// readyConn returns a connection that can be used now, and the index of its endpoint. It prefers
// the current endpoint, and skips those already tried.
func (f *failover) readyConn(tried map[int]bool) (*link, int) {
	for i := range f.endpoints {
		at := (f.current + i) % len(f.endpoints)
		if conn := f.readyAt(at); conn != nil && !tried[at] && !f.doubted[at] {
			f.current = at
			return conn, at
		}
	}
	return nil, 0
}

// runRace contacts all untried endpoints in parallel, and makes the first that answers the current endpoint. So a dead
// endpoint causes no delay. The endpoint that answered last gets a short head start, as in RFC 8305. runRace returns
// only after all its f.greet calls have ended, because f.greet changes the client's state and calls Options.Remember.
func (f *failover) runRace(caller context.Context, tried map[int]bool, limit time.Duration) error {
	var greetings sync.WaitGroup
	defer greetings.Wait()
	ctx, cancel := context.WithTimeout(caller, limit)
	defer cancel()
	waiting, headStart, err := f.entrants(tried)
	if err != nil {
		return err
	}
	answers := make(chan entrant, len(waiting)) // buffered, so that late answers do not block
	var running, lost []entrant
	start := func(group []entrant) {
		for _, e := range group {
			running = append(running, e)
			greetings.Go(func() {
				began := time.Now()
				e.err = f.open(ctx, e.conn)
				e.took = time.Since(began)
				answers <- e
			})
		}
	}
	next := time.NewTimer(headStart)
	defer next.Stop()
	if headStart > 0 {
		start(waiting[:1])
		waiting = waiting[1:]
	}
	for len(lost) < len(running)+len(waiting) {
		select {
		case <-next.C:
			start(waiting)
			waiting = nil
		case e := <-answers:
			if e.err == nil {
				f.adoptWinner(e, append(running, waiting...))
				return nil
			}
			lost = append(lost, e)
			start(waiting)
			waiting = nil
		}
	}
	for _, e := range lost {
		e.drop()
	}
	if caller.Err() != nil {
		return status.FromContextError(caller.Err()).Err()
	}
	return f.allFailedError(lost, len(tried) > 0)
}

// entrants returns one connection attempt for each untried endpoint. headStart is how long the first attempt
// should run before the others start.
func (f *failover) entrants(tried map[int]bool) (all []entrant, headStart time.Duration, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, 0, errClosed
	}
	for i := range f.endpoints {
		at := (f.current + i) % len(f.endpoints)
		if tried[at] {
			continue
		}
		e := entrant{at: at, conn: f.conns[at]}
		e.open = e.conn != nil && e.conn.GetState() == connectivity.Ready
		if !e.open {
			var bad error
			if e.conn, bad = f.dial(f.endpoints[at]); bad != nil { // skip an invalid address, and try the other endpoints
				err = status.Errorf(codes.Unavailable, "%s: %v", f.endpoints[at], bad)
				continue
			}
		}
		if len(all) == 0 && at == f.current && f.conns[at] != nil && !f.doubted[at] {
			headStart = raceHeadStart
		}
		all = append(all, e)
	}
	if len(all) > 0 {
		err = nil
	}
	return all, headStart, err
}

// drop closes the connection of an attempt that is no longer needed. A connection that existed before the race
// stays open, because calls may be using it.
func (e entrant) drop() {
	if !e.open {
		_ = e.conn.Close() // no call but the initial Info has used this connection
	}
}

// adoptWinner makes the connection that answered first the current one, and closes the connections of the other attempts.
func (f *failover) adoptWinner(winner entrant, all []entrant) {
	for _, e := range all {
		if e.at != winner.at {
			e.drop()
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		winner.drop()
		return
	}
	if old := f.conns[winner.at]; old != winner.conn {
		f.replace(old)
		f.conns[winner.at], f.greeting = winner.conn, winner.took
	}
	f.current = winner.at
	delete(f.doubted, winner.at)
}

// replace moves a broken connection to f.replaced without closing it, because a coordinator that shuts down
// gracefully still finishes the calls in progress. The connection is closed after maxReplaced more connections
// have been replaced.
func (f *failover) replace(old *link) {
	if old == nil {
		return
	}
	f.replaced = append(f.replaced, old)
	if len(f.replaced) > maxReplaced {
		_ = f.replaced[0].Close()
		f.replaced = slices.Delete(f.replaced, 0, 1)
	}
}

// allFailedError returns the error for a round of parallel connection attempts in which every attempt failed. The error
// is normally retryable, but it is final in two cases. One is that the farm went through a disaster recovery that the
// caller has not accepted. The other is that all endpoints were tried and each failed permanently, as with "wrong
// cluster". The argument `others` is true if the round skipped endpoints that the call had already tried.
func (f *failover) allFailedError(lost []entrant, others bool) error {
	slices.SortFunc(lost, func(a, b entrant) int { return a.at - b.at })
	f.mu.Lock()
	defer f.mu.Unlock()
	var why []string
	var proxied []*webproxy.Error
	final, stranger := !others, false
	for _, e := range lost {
		if Unaccepted(e.err) { // do not retry: after a disaster recovery, the coordinators that did not answer are gone for good
			return e.err
		}
		if proxy := new(webproxy.Error); errors.As(e.err, &proxy) {
			proxied, final = append(proxied, proxy), false
			continue
		}
		text := status.Convert(e.err).Message()
		if isCut(e.err) {
			text = "it does not answer"
		}
		if len(lost) > 1 {
			text = f.endpoints[e.at] + ": " + text
		}
		why = append(why, text)
		final = final && !retryable(e.err) && !isCut(e.err)
		stranger = stranger || errors.Is(e.err, ErrStranger) || errors.As(e.err, new(strangerError))
	}
	if final {
		return lost[0].err
	}
	if proxied != nil {
		why = append(why, webproxy.Describe(proxied...))
	}
	if stranger {
		return strangerError(strings.Join(why, "; "))
	}
	if proxied != nil {
		return proxyError{strings.Join(why, "; "), proxied[0]}
	}
	return status.Error(codes.Unavailable, strings.Join(why, "; "))
}
