package audit

import (
	"context"
	"fmt"
	"io"

	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// bundleLeaves is the number of leaves in one file of the log.
const bundleLeaves = 256

// span reads the log leaves of the audited month (see Period), and checks each leaf against the checkpoint's root.
type span struct {
	tiles    *tlog.Reader
	from, to uint64 // the leaves [from, to) are not read yet
	// untilMillis is the end of the month. The span normally ends with the first epoch that is dated at or after that time.
	//
	// A clock may have jumped ahead, so the span never ends before the epoch notBefore. That is the epoch of the last state
	// that the farm saved in the month. If notBefore is 0, the span runs to the end of the log.
	untilMillis int64
	notBefore   uint64
}

// read returns the leaves from index `from` to the end of that leaf's file. It stops earlier if the span ends.
func (s *span) read(ctx context.Context, from uint64) (entries [][]byte, err error) {
	for x, err := range s.tiles.Entries(ctx, from, min(s.to, (from/bundleLeaves+1)*bundleLeaves)) {
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
		}
		entries = append(entries, x.Entry)
	}
	return entries, nil
}

// next returns the next batch of leaves and the index of the first one, or io.EOF at the end of the span.
func (s *span) next(ctx context.Context) (first uint64, entries [][]byte, err error) {
	if first = s.from; first >= s.to {
		return first, nil, io.EOF
	}
	entries, err = s.read(ctx, first)
	s.from += uint64(len(entries))
	return first, entries, err
}

// cut drops the leaves after the span's last epoch, and ends the span there. A nil span keeps all leaves.
func (s *span) cut(leaves []leaf) []leaf {
	for i := 0; s != nil && s.notBefore > 0 && i < len(leaves); i++ {
		if x := leaves[i].of; x != nil && x.Epoch != nil && x.Epoch.Number >= s.notBefore && x.Epoch.WallMillis >= s.untilMillis {
			s.to = leaves[i].index + 1
			return leaves[:i+1]
		}
	}
	return leaves
}

// find returns the index and content of the leaf of the epoch with this number. It uses binary search.
func (s *span) find(ctx context.Context, number uint64) (uint64, *logleaves.Epoch, error) {
	for low, high := uint64(0), s.to; low < high; {
		middle := low + (high-low)/2
		index, e, err := s.firstEpoch(ctx, middle, high)
		switch {
		case err != nil:
			return 0, nil, err
		case e == nil || e.Number > number:
			high = middle
		case e.Number < number:
			low = index + 1
		default:
			return index, e, nil
		}
	}
	return 0, nil, fmt.Errorf("that epoch is not among the log's %d leaves", s.to)
}

// firstEpoch returns the first epoch leaf in the range [index, high), or nil.
func (s *span) firstEpoch(ctx context.Context, index, high uint64) (uint64, *logleaves.Epoch, error) {
	for index < high {
		entries, err := s.read(ctx, index)
		if err != nil {
			return 0, nil, err
		}
		for _, raw := range entries[:min(uint64(len(entries)), high-index)] {
			if x, err := logleaves.Read(raw); err == nil && x.Epoch != nil {
				return index, x.Epoch, nil
			}
			index++
		}
	}
	return 0, nil, nil
}
