package audit

import (
	"context"
	"errors"
	"fmt"
	"io"

	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// leaf is one entry of the log. If the entry is not valid in a farm's log, err says why.
type leaf struct {
	index uint64
	raw   []byte // nil if the leaf could not be read; tlog.Walk reports that failure
	of    *logleaves.Leaf
	err   error
	// forged is true if the leaf records an attestation whose ECDSA signature does not match the recorded digest.
	forged bool
	// unreplayed is true if the leaf got only the checks that need no replay.
	unreplayed bool
}

// segment is a sequence of leaves that ends with an epoch's leaf, or at the end of the log.
type segment struct {
	leaves []leaf
	last   uint64 // number of the last epoch that has a leaf in the segment; 0 if the log ends before the next epoch's leaf
}

func (s *segment) end() uint64 { return s.leaves[len(s.leaves)-1].index }

// epochLeafIndex returns the log index of the leaf that records the epoch with this number. If the segment
// lacks that leaf, the result is the index of the segment's last leaf.
func (s *segment) epochLeafIndex(number uint64) uint64 {
	if x := s.epochLeaf(number); x != nil {
		return x.index
	}
	return s.end()
}

// epochLeaf returns the leaf that records the epoch with this number, or nil.
func (s *segment) epochLeaf(number uint64) *leaf {
	for i := range s.leaves {
		if x := s.leaves[i].of; x != nil && x.Epoch != nil && x.Epoch.Number == number {
			return &s.leaves[i]
		}
	}
	return nil
}

// leafReader reads a log segment by segment.
type leafReader struct {
	walk      *tlog.Walk
	span      *span               // reads the leaves instead of walk if only one month is audited
	bundle    []leaf              // leaves that were read, but that r.next has not returned yet
	positions []tlog.Position     // where each recently read batch of leaves starts; empty if r.walk cannot resume
	resumed   uint64              // an earlier audit has checked the leaves below this index
	skipped   map[uint64][32]byte // tree size → root hash, for the sizes that the audit needs but walk does not visit
}

func (r *leafReader) read(ctx context.Context) (first uint64, entries [][]byte, err error) {
	if r.span != nil {
		return r.span.next(ctx)
	}
	if p, ok := r.walk.Position(); ok {
		r.positions = append(r.positions, p)
	} else {
		r.positions = nil
	}
	return r.walk.Next(ctx)
}

func (r *leafReader) fill(ctx context.Context) error {
	first, entries, err := r.read(ctx)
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
			x.of, x.err = logleaves.Read(x.raw)
			x.forged = x.of != nil && x.of.Record != nil && !signatureMayBeValid(x.of.Record)
		}
	})
	r.bundle = append(r.bundle, r.span.cut(leaves)...)
	return nil
}

// positionOf returns the position at which a later audit can resume to read the leaf with this index. Leaves are read in
// batches, so the position is the start of the leaf's batch. ok is false if there is no such position. positionOf discards
// all earlier positions.
func (r *leafReader) positionOf(index uint64) (p tlog.Position, ok bool) {
	for len(r.positions) > 1 && r.positions[1].Size <= index {
		r.positions = r.positions[1:]
	}
	if len(r.positions) == 0 || r.positions[0].Size > index {
		return tlog.Position{}, false
	}
	return r.positions[0], true
}

// next returns the segment that follows epoch number `after`, or io.EOF at the end of the log. Normally the
// segment ends with the next epoch's leaf. If a later epoch's leaf comes first, the segment continues until
// the leaves of the skipped epochs appear (see maxAhead). So leaves that are missing, repeated or out of
// order are compared together with their neighbours.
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
			last, complete := lastEpoch(seen, after)
			if complete || len(seen) > maxAhead {
				s.last = last
				r.bundle = r.bundle[i+1:]
				return s, nil
			}
		}
		r.bundle = nil
		if len(s.leaves) > maxSegmentLeaves {
			return nil, fmt.Errorf("%w: the log has %d consecutive leaves with no epoch leaf, but the limit is %d", ErrUnusable, len(s.leaves), maxSegmentLeaves)
		}
		err := r.fill(ctx)
		if errors.Is(err, io.EOF) && len(s.leaves) > 0 {
			s.last, _ = lastEpoch(seen, after)
			return s, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// maxAhead limits how far leafReader.next reads ahead to find a missing epoch leaf. Once it has read the leaves of more than
// maxAhead later epochs, it ends the segment without the missing leaf.
const maxAhead = 3

// lastEpoch returns the highest plausible epoch number in the set `seen`. A number is implausible if it exceeds after +
// len(seen) + maxAhead, because too many epochs before it would be missing. complete reports whether the set has every
// epoch from after+1 up to the returned one.
func lastEpoch(seen map[uint64]bool, after uint64) (last uint64, complete bool) {
	complete = true
	for n := after + uint64(len(seen)) + maxAhead; n > after; n-- {
		if seen[n] && last == 0 {
			last = n
		}
		complete = complete && (last == 0 || seen[n])
	}
	return last, complete && last > 0
}
