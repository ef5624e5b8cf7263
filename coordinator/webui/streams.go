package webui

import (
	"net"
	"sync"
)

// streams counts the open live-update streams, so that one user cannot take all of them.
type streams struct {
	mu   sync.Mutex // guards what follows
	all  int
	held map[string]int // by reader
}

// open reserves a live-update stream for a user. It refuses if the user already holds at least as many streams as
// remain free, so one user cannot take them all. The caller must call leave when the stream ends.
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

// openStream reserves a live-update stream for a request. A user without a login is identified by the IP address.
func (w *Window) openStream(v *visit) (leave func(), ok bool) {
	if v.Reader.Name != "" {
		return w.loginStreams.open(v.Reader.Name)
	}
	host, _, _ := net.SplitHostPort(v.Request.RemoteAddr) // all that have none count as one
	return w.publicStreams.open(host)
}
