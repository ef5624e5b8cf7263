package api

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

// entrant is a coordinator that is asked whether it answers.
type entrant struct {
	at   int // in the list of endpoints
	conn *link
	open bool // the connection was there before, and calls may use it
	err  error
}

// race is one that is on, or was.
type race struct {
	without map[int]bool  // endpoints that are not asked
	over    chan struct{} // closed when it is
	err     error         // why nobody won, for all calls that asked the same; read after over
}

// join returns the race that is on. If there is none, the caller must run the one that it returns.
func (f *failover) join(tried map[int]bool) (r *race, own bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.racing != nil {
		return f.racing, false
	}
	f.racing = &race{without: maps.Clone(tried), over: make(chan struct{})}
	return f.racing, true
}

// finish ends a race. Its error is for others too, unless its own caller stopped it.
func (f *failover) finish(r *race, err error, whole bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if whole {
		r.err = err
	}
	f.racing = nil
	close(r.over)
}

// asked reports whether a race asked all endpoints but those that a caller has tried.
func (r *race) asked(tried map[int]bool) bool {
	for at := range r.without {
		if !tried[at] {
			return false
		}
	}
	return true
}

// ready returns a connection that can be used now, and where it stands. It prefers the current
// one, and leaves out endpoints that the caller has tried.
func (f *failover) ready(tried map[int]bool) (*link, int) {
	for i := range f.endpoints {
		at := (f.current + i) % len(f.endpoints)
		if conn := f.readyAt(at); conn != nil && !tried[at] && !f.doubted[at] {
			f.current = at
			return conn, at
		}
	}
	return nil, 0
}

// run asks all endpoints at once that the caller has not tried, and goes on with the first that
// answers. So an endpoint whose machine is gone costs no time. The one that answered last has a
// short head start, as in RFC 8305. No greeting goes on after run has returned, because a
// greeting changes what the client knows and calls Options.Remember.
func (f *failover) run(caller context.Context, tried map[int]bool, limit time.Duration) error {
	var greetings sync.WaitGroup
	defer greetings.Wait()
	ctx, cancel := context.WithTimeout(caller, limit)
	defer cancel()
	waiting, headStart, err := f.entrants(tried)
	if err != nil {
		return err
	}
	answers := make(chan entrant, len(waiting)) // has room for those that answer too late
	var running, lost []entrant
	start := func(group []entrant) {
		for _, e := range group {
			running = append(running, e)
			greetings.Go(func() {
				e.err = f.greet(ctx, e.conn)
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
				f.win(e, append(running, waiting...))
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
	return f.nobody(lost, len(tried) > 0)
}

// entrants returns the endpoints to ask, each with a connection.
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
			if e.conn, bad = f.dial(f.endpoints[at]); bad != nil { // it is no address: the others count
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

// drop closes the connection of a loser, unless calls may use it.
func (e entrant) drop() {
	if !e.open {
		_ = e.conn.Close() // nothing was sent over it but a question
	}
}

// win takes the winner's connection into use, and closes those of the others.
func (f *failover) win(winner entrant, all []entrant) {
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
		f.conns[winner.at] = winner.conn
	}
	f.current = winner.at
	delete(f.doubted, winner.at)
}

// replace puts a connection aside that has broken. A coordinator that stops in order still ends
// the calls that it has, so the connection is closed only after some others.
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

// nobody returns the error of a race that nobody won. Another try can succeed, unless all that
// were asked gave an answer that stays the same, such as that they are of another cluster, and there
// are no others that the caller has tried.
func (f *failover) nobody(lost []entrant, others bool) error {
	slices.SortFunc(lost, func(a, b entrant) int { return a.at - b.at })
	f.mu.Lock()
	defer f.mu.Unlock()
	var why []string
	final := !others
	for _, e := range lost {
		if Unaccepted(e.err) { // the coordinators that do not answer are gone for good
			return e.err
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
	}
	if final {
		return lost[0].err
	}
	return status.Error(codes.Unavailable, strings.Join(why, "; "))
}
