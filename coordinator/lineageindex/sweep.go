package lineageindex

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"gavel/cas"
	"gavel/coordinator/storage"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Keeping wraps a store, so that its sweeps keep the evidence of steps for the time that Config.Retain returns.
func (s *Server) Keeping(store storage.Sweepable) storage.Sweepable { return keeping{s, store} }

type keeping struct {
	*Server
	store storage.Sweepable
}

// Sweep implements storage.Store. It deletes nothing while the index lags behind the settled builds.
func (k keeping) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	if err := k.indexed(ctx, askTimeout); err != nil {
		return 0, 0, fmt.Errorf("cannot list the blobs that proofs need: %w", err)
	}
	since := k.keptSince()
	return k.store.Sweep(ctx, before, func(hash string) bool { return keep(hash) || k.Index.needs(hash, since) })
}

// AwaitIndexed waits until the index has every build that has settled in this coordinator's farm state.
func (s *Server) AwaitIndexed(ctx context.Context, timeout time.Duration) error {
	return s.indexed(ctx, timeout)
}

// Empty reports whether no log item has been indexed. It also returns true if the index cannot be read.
func (x *Index) Empty() bool {
	next, err := x.next()
	return next == 0 || err != nil
}

// IsEvidence reports whether a blob may be evidence of an indexed build that is younger than Config.Retain.
func (s *Server) IsEvidence(d cas.Digest) bool { return s.Index.needs(d.Hash, s.keptSince()) }

// keptSince returns the start of the retention period, or 0 if evidence is kept forever.
func (s *Server) keptSince() (wallMillis int64) {
	if retain := s.Retain(); retain > 0 {
		return time.Now().Add(-retain).UnixMilli()
	}
	return 0
}

// needs reports whether a blob may be evidence of a build that settled at or after the given wall time.
func (x *Index) needs(hash string, sinceMillis int64) bool {
	sum, err := hex.DecodeString(hash)
	if err != nil || len(sum) != len(lineage.Sum{}) {
		return false
	}
	m, err := x.storedMark(lineage.Sum(sum))
	return err != nil || m.day >= dayOf(sinceMillis)
}

// forgetHits drops the records of cache hits whose evidence is no longer kept, and those of CI jobs that have ended.
func (s *Server) forgetHits() error {
	since := s.keptSince()
	return s.Book.ForgetRows(func(account build.ID, wallMillis int64) bool { return wallMillis < since || !s.Farm.Known(account) })
}
