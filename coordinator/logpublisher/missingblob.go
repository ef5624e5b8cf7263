package logpublisher

import (
	"errors"
	"fmt"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// lostError means that the store lacks a blob that is needed to derive a build's leaves. The log cannot skip the build,
// because every audit expects its summary. The error's text reveals only facts that are in the build's transcript.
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

// unreadableBlobError returns the error for a blob of a build that cannot be read.
func unreadableBlobError(t *build.Transcript, what string, err error) error {
	if !errors.Is(err, cas.ErrNotFound) {
		return fmt.Errorf("reading %s of build %x: %w", what, t.Build.ID, err)
	}
	requester := "its requester"
	if p, ok := t.Party(t.Build.Requester); ok {
		requester = fmt.Sprintf("the account %q", p.Name)
	}
	return fmt.Errorf("%w (%v)", &lostError{t.Build.ID, requester, what, err}, err)
}

// stall records a missing blob that blocks the log, and since when.
type stall struct {
	lost  *lostError
	since time.Time
}

// noteStall records whether the last attempt to append was blocked by a missing blob. Only logItems calls it.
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

// Faults reports whether a missing blob keeps this node from extending its transparency log. The returned text names
// the blob and says what to do. A node with peers waits for the duration lostTimeout before it reports anything,
// because a peer may still supply the blob, or the log's leaves that are derived from the blob.
func (p *Publisher) Faults() []string {
	s := p.stalled.Load()
	if s == nil || time.Since(s.since) < lostTimeout && len(p.peers()) > 0 {
		return nil
	}
	return []string{"its transparency log waits: " + s.lost.Error()}
}
