package cilog

import (
	"crypto/rand"
	"strings"
	"sync"
	"time"
)

// While several builds run, the text of a build waits for more of its own, so that the log has few blocks. It waits for
// a quarter of the time since the first build began, within these limits.
const (
	leastWait = 3 * time.Second
	mostWait  = time.Minute
	// maxHeldBytes bounds the memory for the text of one build that waits.
	maxHeldBytes = 8 << 20
)

// Log has the output of builds in blocks. A block has whole lines of one build, below the build's title. At most one
// block is open, and its build's text is written as it comes. Log is safe for concurrent use.
type Log struct {
	write   func(text string)
	service service

	mu       sync.Mutex
	began    time.Time // when the first source was added
	sources  int       // that are not closed
	open     *Source   // whose block is open, or nil
	name     string    // of the open block
	lastText time.Time // when a build's text was last written
}

// New returns a log that gives its text to write, in whole lines.
func New(write func(text string)) *Log { return &Log{write: write, service: serviceHere()} }

// Between ends the open block and calls write. So gavel's own lines are never folded away.
func (l *Log) Between(write func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endBlock()
	write()
}

// WroteWithin reports whether a build's text was written during the last d.
func (l *Log) WroteWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastText) < d
}

func (l *Log) endBlock() {
	if l.open == nil {
		return
	}
	l.open = nil
	if end := l.service.end(l.name); end != "" {
		l.write(end)
	}
}

// Source is the output of one build. The mutex of its log guards its fields.
type Source struct {
	log   *Log
	title string
	shown bool // it has had a block
	held  strings.Builder
	timer *time.Timer // writes held; nil while nothing is held
}

// Add returns the source of a build. The title must be one line without control characters. The caller must close the source.
func (l *Log) Add(title string) *Source {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.began.IsZero() {
		l.began = time.Now()
	}
	l.sources++
	return &Source{log: l, title: strings.TrimSpace(Defuse(title))}
}

// Write adds whole lines. Of control characters they may have only colours and tabs.
func (s *Source) Write(lines string) {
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
		s.timer = time.AfterFunc(min(max(time.Since(l.began)/4, leastWait), mostWait), s.Flush)
	}
}

// Flush writes the text that waits.
func (s *Source) Flush() {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.flush()
}

func (s *Source) flush() {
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

// Close writes the text that waits, and ends the source's block.
func (s *Source) Close() {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	s.flush()
	if l.open == s {
		l.endBlock()
	}
	l.sources--
}
