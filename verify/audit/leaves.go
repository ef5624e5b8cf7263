package audit

import (
	"context"
	"errors"
	"fmt"
	"io"

	"gavel/verify/evidence"
	"gavel/verify/tlog"
)

// leaf is one entry of the log. err says why it is not a leaf of a farm's log.
type leaf struct {
	index uint64
	raw   []byte // nil if it could not be read, which the walk reports
	of    *evidence.Leaf
	err   error
	// forged says that it is a record whose signature does not match its digest.
	forged bool
}

// segment is a run of leaves that ends with an epoch's leaf, or with the log.
type segment struct {
	leaves []leaf
	last   uint64 // the epoch that ends it; 0 if the log ends first
}

// end returns the index of the segment's last leaf.
func (s *segment) end() uint64 { return s.leaves[len(s.leaves)-1].index }

// of returns the index of an epoch's leaf, or of the segment's last leaf if there is none.
func (s *segment) of(number uint64) uint64 {
	for i := range s.leaves {
		if x := s.leaves[i].of; x != nil && x.Epoch != nil && x.Epoch.Number == number {
			return s.leaves[i].index
		}
	}
	return s.end()
}

// leafReader reads a log segment by segment.
type leafReader struct {
	walk      *tlog.Walk
	bundle    []leaf              // read, but not returned by next yet
	positions []tlog.Position     // where the last bundles began; empty if the walk cannot resume
	resumed   uint64              // an earlier audit has checked the leaves below this index
	skipped   map[uint64][32]byte // roots by size, before the place where the walk began
}

func (r *leafReader) fill(ctx context.Context) error {
	if p, ok := r.walk.Position(); ok {
		r.positions = append(r.positions, p)
	} else {
		r.positions = nil
	}
	first, entries, err := r.walk.Next(ctx)
	if err != nil {
		return err
	}
	leaves := make([]leaf, 0, len(entries))
	for i, raw := range entries {
		if index := first + uint64(i); index >= r.resumed {
			leaves = append(leaves, leaf{index: index, raw: raw})
		}
	}
	inParallel(len(leaves), func(i int) {
		if x := &leaves[i]; x.raw != nil {
			x.of, x.err = evidence.Read(x.raw)
			x.forged = x.of != nil && x.of.Record != nil && !ecdsaHolds(x.of.Record)
		}
	})
	r.bundle = append(r.bundle, leaves...)
	return nil
}

// positionOf returns where the bundle of a leaf begins, if a walk can resume there. It forgets
// earlier positions.
func (r *leafReader) positionOf(index uint64) (p tlog.Position, ok bool) {
	for len(r.positions) > 1 && r.positions[1].Size <= index {
		r.positions = r.positions[1:]
	}
	if len(r.positions) == 0 || r.positions[0].Size > index {
		return tlog.Position{}, false
	}
	return r.positions[0], true
}

// next returns the segment after an epoch, or io.EOF after the last one. A segment ends only where
// every epoch up to there has its leaf. So missing, repeated and reordered leaves are in one
// segment with those around them.
func (r *leafReader) next(ctx context.Context, after uint64) (*segment, error) {
	s := &segment{}
	seen := map[uint64]bool{}
	for {
		for i := range r.bundle {
			x := r.bundle[i]
			s.leaves = append(s.leaves, x)
			if x.of == nil || x.of.Epoch == nil || x.of.Epoch.Number <= after {
				continue
			}
			seen[x.of.Epoch.Number] = true
			last, complete := reach(seen, after)
			if complete || len(seen) > maxAhead {
				s.last = last
				r.bundle = r.bundle[i+1:]
				return s, nil
			}
		}
		r.bundle = nil
		if len(s.leaves) > maxSegmentLeaves {
			return nil, fmt.Errorf("%w: %d leaves in a row without the end of an epoch", ErrUnusable, len(s.leaves))
		}
		err := r.fill(ctx)
		if errors.Is(err, io.EOF) && len(s.leaves) > 0 {
			s.last, _ = reach(seen, after)
			return s, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// maxAhead is how many epochs a leaf may be out of order, or stay missing, before
// the rest is compared without it.
const maxAhead = 3

// reach returns the last epoch that belongs to the segment, given the epochs seen so far, of which
// a few may be missing. complete says whether all epochs up to it were seen.
func reach(seen map[uint64]bool, after uint64) (last uint64, complete bool) {
	complete = true
	for n := after + uint64(len(seen)) + maxAhead; n > after; n-- {
		if seen[n] && last == 0 {
			last = n
		}
		complete = complete && (last == 0 || seen[n])
	}
	return last, complete && last > 0
}
