package window

import (
	"net"
	"sync"
)

// streams counts the open streams of events, so that one reader cannot take all of them.
type streams struct {
	mu   sync.Mutex // guards what follows
	all  int
	held map[string]int // by reader
}

// open gives a reader a stream, if it has fewer than are free. The caller must call leave at its end.
func (s *streams) open(reader string) (leave func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held[reader] >= maxStreams-s.all {
		return nil, false
	}
	if s.held == nil {
		s.held = map[string]int{}
	}
	s.held[reader]++
	s.all++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all--
		if s.held[reader]--; s.held[reader] == 0 {
			delete(s.held, reader)
		}
	}, true
}

// openStream gives a visit a stream. A reader without a login is known by its address.
func (w *Window) openStream(v *visit) (leave func(), ok bool) {
	if v.Reader.Name != "" {
		return w.loginStreams.open(v.Reader.Name)
	}
	host, _, _ := net.SplitHostPort(v.Request.RemoteAddr) // all that have none count as one
	return w.publicStreams.open(host)
}
