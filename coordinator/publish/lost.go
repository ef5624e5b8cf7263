package publish

import (
	"errors"
	"fmt"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// lostError says that the store lacks a blob from which the leaves of a build are derived. The log cannot leave the
// build out, because every audit expects its summary. Its text has only what the build's transcript has.
type lostError struct {
	build     ID
	requester string
	what      string
	cause     error
}

func (e *lostError) Error() string {
	return fmt.Sprintf("the store lacks %s of build %x, so no later build gets attestations. Ask %s to run the same gavel "+
		"submit again, with the same files and flags and without --cache: the log then continues. If that is "+
		"not possible, as for actions of Bazel, restore an earlier backup with gavel restore", e.what, e.build, e.requester)
}

func (e *lostError) Unwrap() error { return e.cause }

// unread returns the error for a blob of a build that cannot be read.
func unread(t *build.Transcript, what string, err error) error {
	if !errors.Is(err, cas.ErrNotFound) {
		return fmt.Errorf("reading %s of build %x: %w", what, t.Build.ID, err)
	}
	requester := "its requester"
	if p, ok := t.Party(t.Build.Requester); ok {
		requester = fmt.Sprintf("the account %q", p.Name)
	}
	return fmt.Errorf("%w (%v)", &lostError{t.Build.ID, requester, what, err}, err)
}

// stall is a lostError for which the log has waited since a time.
type stall struct {
	lost  *lostError
	since time.Time
}

// noteStall records how the last try to append has ended. Only logItems calls it.
func (p *Publisher) noteStall(err error) {
	lost, ok := errors.AsType[*lostError](err)
	switch was := p.stalled.Load(); {
	case !ok:
		p.stalled.Store(nil)
	case was != nil && was.lost.build == lost.build:
		p.stalled.Store(&stall{lost, was.since})
	default:
		p.stalled.Store(&stall{lost, time.Now()})
	}
}

// Faults says for which lost blob the log waits, and what to do. While a peer may still bring the blob or
// its leaves, it says nothing for lostPatience.
func (p *Publisher) Faults() []string {
	s := p.stalled.Load()
	if s == nil || time.Since(s.since) < lostPatience && len(p.peers()) > 0 {
		return nil
	}
	return []string{"its transparency log waits: " + s.lost.Error()}
}
