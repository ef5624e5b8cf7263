package cli

import (
	"crypto/rand"
	"strings"
	"sync"
	"time"
)

// Limits on how long a build's output is buffered while several builds run. Buffering keeps the number of blocks in the
// log small. Within these limits, the delay is a quarter of the time since the first build began.
const (
	leastWait = 3 * time.Second
	maxWait   = time.Minute
	// maxHeldBytes limits the buffered output of one build.
	maxHeldBytes = 8 << 20
)

// CILog writes the output of several builds in blocks. A block contains whole lines of one build, below that build's
// title. At most one block is open, and the output of its build is written without delay. Log is safe for concurrent
// use.
type CILog struct {
	write   func(text string)
	service ciService

	mu       sync.Mutex
	began    time.Time // when the first source was added
	sources  int       // that are not closed
	open     *CISource // whose block is open, or nil
	name     string    // of the open block
	lastText time.Time // when a build's text was last written
}

// newCILog returns a Log that calls write with whole lines of text.
func newCILog(write func(text string)) *CILog { return &CILog{write: write, service: ciServiceHere()} }

// Between ends the open block and calls write, so that a CI service never folds gavel's own lines into a block.
func (l *CILog) Between(write func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endBlock()
	write()
}

// WroteWithin reports whether a build's text was written during the last d.
func (l *CILog) WroteWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastText) < d
}

func (l *CILog) endBlock() {
	if l.open == nil {
		return
	}
	l.open = nil
	if end := l.service.end(l.name); end != "" {
		l.write(end)
	}
}

// CISource is the output of one build. The mutex of its log guards its fields.
type CISource struct {
	log   *CILog
	title string
	shown bool // it has had a block
	held  strings.Builder
	timer *time.Timer // writes held; nil while nothing is held
}

// Add returns the source of a build. The title must be one line without control characters. The caller must close the source.
func (l *CILog) Add(title string) *CISource {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.began.IsZero() {
		l.began = time.Now()
	}
	l.sources++
	return &CISource{log: l, title: strings.TrimSpace(Defuse(title))}
}

// Write adds whole lines of the build's output. They must contain no control characters other than colour codes, tabs
// and line ends.
func (s *CISource) Write(lines string) {
	if lines == "" {
		return
	}
	lines = Defuse(lines)
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	s.held.WriteString(lines)
	switch {
	case l.open == s || l.sources == 1 || s.held.Len() >= maxHeldBytes:
		s.flush()
	case s.timer == nil:
		s.timer = time.AfterFunc(min(max(time.Since(l.began)/4, leastWait), maxWait), s.Flush)
	}
}

// Flush writes the buffered output.
func (s *CISource) Flush() {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.flush()
}

func (s *CISource) flush() {
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	if s.held.Len() == 0 {
		return
	}
	l := s.log
	if l.open != s {
		l.endBlock()
		title := s.title
		if s.shown {
			title += ", continued"
		}
		l.open, l.name, s.shown = s, "gavel_"+rand.Text()[:12], true
		l.write(l.service.begin(l.name, title))
	}
	l.write(s.held.String())
	l.lastText = time.Now()
	s.held.Reset()
}

// Close writes the buffered output, and ends the source's block.
func (s *CISource) Close() {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	s.flush()
	if l.open == s {
		l.endBlock()
	}
	l.sources--
}
