package buildlog

import (
	"errors"

	gavelv1 "gavel/api/gavel/v1"
)

// This file says whether a reader has got the whole log of a build. A worker begins a log with an empty chunk, and ends
// it with another one. So a reader can tell a command that printed nothing from a log that is lost.

var (
	// ErrUnfinished says that the rest of the log may still come.
	ErrUnfinished = errors.New("the log is not complete yet: the command still runs, or its worker has not sent the rest")
	// ErrStopped says that the log has no end, because the build ended before its command did.
	ErrStopped = errors.New("the log ends here, because the build ended before its command had a result")
	// ErrCutOff says that the command ran to its end, and that its log lacks the end.
	ErrCutOff = errors.New("the log is cut off: its end was lost in a crash, found no room, or has not come from the worker")
	// ErrLost says that the command ran to its end, and that the farm has nothing of its log.
	ErrLost = errors.New("the farm has no log of this build: it was removed for its age or for room, was lost in a crash, or has not come from the worker")
)

// Marks tracks whether a reader has received a whole build log. A worker marks the start and the end of a log with an
// empty chunk. Marks records which of the two the reader has seen, for the build's last builder. The zero value has
// seen no chunk.
type Marks struct{ some, begun, ended bool }

// See records the next chunk of the log. A superseded chunk, from a builder that has lost the build, resets the marks.
func (m *Marks) See(offset uint64, text []byte, superseded bool) {
	if superseded {
		*m = Marks{}
		return
	}
	if offset == 0 {
		m.begun = len(text) == 0
	}
	m.some, m.ended = true, offset > 0 && len(text) == 0
}

// Some reports whether a chunk was seen.
func (m Marks) Some() bool { return m.some }

// Whole reports whether the reader has seen some of the log, and nothing is known to be missing. Workers of early
// releases do not mark a log's start and end, so their logs always count as whole.
func (m Marks) Whole() bool { return m.some && (m.ended || !m.begun) }

// Lack returns an error that says why the log of b is incomplete, or nil if nothing is missing. b may be nil if the
// build is unknown. b must have been read before the log, because the log may otherwise have grown since.
func (m Marks) Lack(b *gavelv1.Build) error {
	finished := b.GetCommittedMillis() > 0 && b.GetVerdict() != ""
	switch {
	case m.Whole():
		return nil
	case finished && m.some:
		return ErrCutOff
	case finished:
		return ErrLost
	case !m.some: // no command has begun
		return nil
	case b.GetVerdict() != "":
		return ErrStopped
	}
	return ErrUnfinished
}
