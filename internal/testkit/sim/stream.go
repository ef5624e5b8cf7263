package sim

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// stream carries bytes in one direction.
type stream struct {
	net *network
	way link

	mu      sync.Mutex // guards what follows
	flight  []segment
	held    int       // bytes in flight
	free    time.Time // when a link of limited speed has sent all earlier writes
	ended   bool
	err     error         // of both reads and writes, at once
	changed chan struct{} // closed at the next change
}

type segment struct {
	bytes []byte
	at    time.Time // of its arrival
}

func newStream(n *network, way link) *stream {
	return &stream{net: n, way: way, changed: make(chan struct{})}
}

// change calls fn under the lock, and wakes all that wait.
func (s *stream) change(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *stream) write(p []byte, d *deadline) (int, error) {
	for {
		w, _ := s.net.look(s.way)
		s.mu.Lock()
		changed := s.changed
		switch {
		case s.err != nil:
			defer s.mu.Unlock()
			return 0, s.err
		case s.ended:
			defer s.mu.Unlock()
			return 0, io.ErrClosedPipe
		case s.held < windowBytes:
			at := time.Now().Add(s.net.travel(s.way))
			if w.speed > 0 {
				s.net.far.Add(int64(len(p)))
				takes := max(0, time.Until(s.free)) + time.Duration(len(p))*time.Second/time.Duration(w.speed)
				s.free, at = time.Now().Add(takes), at.Add(takes)
			}
			if n := len(s.flight); n > 0 && s.flight[n-1].at.After(at) {
				at = s.flight[n-1].at
			}
			s.flight = append(s.flight, segment{append([]byte(nil), p...), at})
			s.held += len(p)
			s.mu.Unlock()
			s.change(func() {})
			return len(p), nil
		}
		s.mu.Unlock()
		select {
		case <-changed:
		case <-d.passed():
			return 0, os.ErrDeadlineExceeded
		}
	}
}

func (s *stream) read(p []byte, d *deadline) (int, error) {
	for {
		w, turned := s.net.look(s.way)
		s.mu.Lock()
		changed, wait := s.changed, time.Duration(0)
		if s.err != nil {
			defer s.mu.Unlock()
			return 0, s.err
		}
		if len(s.flight) > 0 && !w.cut {
			if wait = time.Until(s.flight[0].at); wait <= 0 {
				s.mu.Unlock()
				return s.take(p), nil
			}
		}
		if len(s.flight) == 0 && s.ended && !w.cut {
			s.mu.Unlock()
			return 0, io.EOF
		}
		s.mu.Unlock()
		var arrives <-chan time.Time
		var t *time.Timer
		if wait > 0 {
			t = time.NewTimer(wait)
			arrives = t.C
		}
		select {
		case <-arrives:
		case <-changed:
		case <-turned:
		case <-d.passed():
			return 0, os.ErrDeadlineExceeded
		}
		if t != nil {
			t.Stop()
		}
	}
}

// take reads from the first segment, which has arrived.
func (s *stream) take(p []byte) (n int) {
	s.change(func() {
		if len(s.flight) == 0 {
			return
		}
		n = copy(p, s.flight[0].bytes)
		s.held -= n
		if s.flight[0].bytes = s.flight[0].bytes[n:]; len(s.flight[0].bytes) == 0 {
			s.flight = s.flight[1:]
		}
	})
	return n
}

// end is a host's end of a connection.
type end struct {
	net           *network
	host          string
	local, remote place
	peer          *end
	in            *stream     // what arrives here
	silent        atomic.Bool // the host lost its power, and answers nothing
	reads, writes deadline
}

var _ net.Conn = (*end)(nil)

// fail ends this end without a word to the other.
func (e *end) fail(err error) { e.in.change(func() { e.in.err = err }) }

// broken is why this end no longer works.
func (e *end) broken() error {
	e.in.mu.Lock()
	defer e.in.mu.Unlock()
	return e.in.err
}

// Read implements net.Conn.
func (e *end) Read(p []byte) (int, error) { return e.in.read(p, &e.reads) }

// Write implements net.Conn.
func (e *end) Write(p []byte) (int, error) {
	if err := e.broken(); err != nil {
		return 0, err
	}
	if e.peer.silent.Load() {
		return len(p), nil
	}
	n, err := e.peer.in.write(p, &e.writes)
	e.net.written.Add(int64(n))
	if errors.Is(err, net.ErrClosed) {
		// The reset that fails a write fails reads too. Otherwise gRPC would try its calls on this
		// connection again and again without a pause, and simulated time would never pass.
		err = syscall.EPIPE
		e.fail(err)
	}
	return n, err
}

// Close implements net.Conn.
func (e *end) Close() error {
	e.net.mu.Lock()
	open := e.net.ends[e]
	delete(e.net.ends, e)
	e.net.mu.Unlock()
	if !open {
		return nil
	}
	e.fail(net.ErrClosed)
	e.peer.in.change(func() { e.peer.in.ended = true })
	return nil
}

// LocalAddr implements net.Conn.
func (e *end) LocalAddr() net.Addr { return e.local }

// RemoteAddr implements net.Conn.
func (e *end) RemoteAddr() net.Addr { return e.remote }

// SetDeadline implements net.Conn.
func (e *end) SetDeadline(t time.Time) error {
	e.reads.set(t)
	e.writes.set(t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (e *end) SetReadDeadline(t time.Time) error { e.reads.set(t); return nil }

// SetWriteDeadline implements net.Conn.
func (e *end) SetWriteDeadline(t time.Time) error { e.writes.set(t); return nil }

// deadline is when reads or writes give up. The zero deadline never passes.
type deadline struct {
	mu    sync.Mutex
	sets  int           // how often it was set
	timer *time.Timer   // nil while none runs
	over  chan struct{} // closed when it has passed
}

// passed returns a channel that is closed when the deadline has passed.
func (d *deadline) passed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.over == nil {
		d.over = make(chan struct{})
	}
	return d.over
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sets++
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	select {
	case <-d.over: // the old one has passed, and the new one has not
		d.over = nil
	default: // also while there is no channel
	}
	if d.over == nil {
		d.over = make(chan struct{})
	}
	if t.IsZero() {
		return
	}
	wait, set := time.Until(t), d.sets
	if wait <= 0 {
		close(d.over)
		return
	}
	d.timer = time.AfterFunc(wait, func() { d.pass(set) })
}

// pass ends the deadline that was set as the given one, unless another has taken its place.
func (d *deadline) pass(set int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sets == set {
		close(d.over)
	}
}
