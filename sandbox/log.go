package sandbox

import (
	"bytes"
	"fmt"
	"io"
	"sync"
)

// These constants decide which parts of an overlong log a CappedLog keeps.
const (
	// logTailBytes is how much of the log's end is kept, because errors are usually there.
	// That is enough for tens of thousands of lines.
	logTailBytes = 4 << 20
	// logLineBytes limits how far a cut is moved to reach the end of a line, when the middle of an overlong log is dropped.
	// So the last line before the gap and the first line after it normally stay whole, if they are no longer than that.
	logLineBytes = 64 << 10
)

// CappedLog forwards at most `limit` bytes of a log to a writer, and adds a notice where it
// drops text. Its Write never fails, so neither a full log nor a broken reader can stop a
// build. It is safe for concurrent use.
type CappedLog struct {
	mu     sync.Mutex
	w      io.Writer // nil after a failed write
	limit  int64
	last   int64 // how much of limit is reserved for the end of the log
	passed int64 // bytes of the log that were forwarded
	inLine bool  // the last byte that was forwarded is not a newline
	tail   *logTail
	broken bool // w failed, or there was a write after End
	ended  bool
}

// NewCappedLog returns a CappedLog that forwards the first `limit` bytes to w. If w is nil,
// everything is dropped and the log does not count as truncated.
func NewCappedLog(w io.Writer, limit int64) *CappedLog {
	if w == nil {
		w = io.Discard
	}
	return &CappedLog{w: w, limit: limit}
}

// NewEndedLog returns a CappedLog that keeps the beginning and the end of an overlong log.
// It forwards the beginning at once, and holds back the end until End is called. Call End after the
// last Write. The lines next to the gap stay whole up to logLineBytes.
func NewEndedLog(w io.Writer, limit int64) *CappedLog {
	l := NewCappedLog(w, limit)
	l.last = min(logTailBytes, (limit+1)/2)
	return l
}

// Write accepts all of p and never fails.
func (l *CappedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(p)
	if l.ended {
		l.broken = l.broken || n > 0
		return n, nil
	}
	if l.tail == nil {
		p = p[l.passHead(p):]
	}
	if l.tail != nil && len(p) > 0 {
		cut := l.tail.truncated()
		l.tail.add(p)
		switch {
		case cut || !l.tail.truncated():
		case l.last == 0:
			l.writeNotice("the log is cut here, after %d bytes", l.limit)
		default:
			l.writeNotice("the command prints more than the %d bytes of log that are kept; the last of it follows when it has ended", l.limit)
		}
	}
	return n, nil
}

// passHead forwards the part of p that belongs to the log's head, which is the part before any gap. It
// returns the number of bytes forwarded. If a line ends shortly before the head is full, the head ends with
// that line.
func (l *CappedLog) passHead(p []byte) int {
	maximum := l.limit - l.last
	early := maximum
	if l.last > 0 {
		early -= min(logLineBytes, maximum/4)
	}
	if l.passed+int64(len(p)) <= early {
		l.pass(p)
		return len(p)
	}
	from, to := max(0, early-l.passed), min(int64(len(p)), maximum-l.passed)
	if i := bytes.IndexByte(p[from:to], '\n'); i >= 0 {
		to = from + int64(i) + 1
		maximum = l.passed + to
	}
	l.pass(p[:to])
	if l.passed >= maximum {
		l.tail = &logTail{size: int(l.limit - l.passed)}
	}
	return int(to)
}

// End forwards the end of a log that was too long.
func (l *CappedLog) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return
	}
	l.ended = true
	if l.tail == nil {
		return
	}
	missing, rest := l.tail.end()
	if missing > 0 {
		l.writeNotice("%d bytes of the log are missing here", missing)
	}
	l.pass(rest)
	l.broken, l.tail = l.broken || missing > 0, nil
}

// writeNotice writes a notice from gavel to the log. The notice does not count against the limit.
func (l *CappedLog) writeNotice(format string, args ...any) {
	line := fmt.Appendf(nil, "gavel: "+format+"\n", args...)
	if l.inLine {
		line = append([]byte{'\n'}, line...)
	}
	passed := l.passed
	l.pass(line)
	l.passed = passed
}

func (l *CappedLog) pass(p []byte) {
	if len(p) == 0 {
		return
	}
	l.passed += int64(len(p))
	l.inLine = p[len(p)-1] != '\n'
	if l.w == nil {
		return
	}
	if _, err := l.w.Write(p); err != nil {
		l.w, l.broken = nil, true
	}
}

// Truncated reports whether any written text was dropped.
func (l *CappedLog) Truncated() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.broken || l.tail != nil && l.tail.truncated()
}

// logTail keeps the last `size` bytes that are added to it.
type logTail struct {
	size    int
	kept    []byte // grows to 2*size before it is trimmed, so that copying is rare
	dropped int64
	whole   bool // the dropped part ended with a whole line
}

func (t *logTail) add(p []byte) {
	if skip := len(p) - t.size; skip > 0 { // p alone is longer than the tail
		t.drop(len(t.kept))
		t.kept = append(t.kept, p[:skip]...)
		t.drop(skip)
		p = p[skip:]
	}
	t.kept = append(t.kept, p...)
	if len(t.kept) >= 2*t.size {
		t.drop(len(t.kept) - t.size)
	}
}

// drop removes the first n bytes.
func (t *logTail) drop(n int) {
	if n <= 0 {
		return
	}
	t.dropped += int64(n)
	t.whole = t.kept[n-1] == '\n'
	t.kept = t.kept[:copy(t.kept, t.kept[n:])]
}

// truncated reports whether more than `size` bytes were added, so that some are lost.
func (t *logTail) truncated() bool { return t.dropped > 0 || len(t.kept) > t.size }

// end returns the number of dropped bytes and the kept bytes. It skips a partial first
// line if that line is short.
func (t *logTail) end() (missing int64, rest []byte) {
	t.drop(len(t.kept) - t.size)
	if t.dropped > 0 && !t.whole {
		t.drop(bytes.IndexByte(t.kept[:min(len(t.kept), logLineBytes)], '\n') + 1)
	}
	return t.dropped, t.kept
}
