package disk

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"gavel/cas"
)

// PutAll implements cas.Batcher. Small blobs reach the disk together. Without a journal or packs, all are
// written to temporary files, which one sync puts on the disk, and then renamed, which a second sync makes durable.
func (s *Store) PutAll(ctx context.Context, blobs []cas.Content) []error {
	var few, many []int // of blobs
	for i, b := range blobs {
		if len(b.Data) > 0 && len(b.Data) <= togetherBytes {
			many = append(many, i)
		} else {
			few = append(few, i)
		}
	}
	errs := make([]error, len(blobs))
	switch {
	case s.putPacked(ctx, blobs, many, errs):
	case s.options.Journal != nil:
		s.putJournaled(ctx, blobs, many, errs)
	case len(many) < together || !s.options.Cache && s.files.Waiting() > maxWaitingBytes || !s.putTogether(ctx, blobs, many, errs):
		return cas.PutEach(ctx, s, blobs)
	}
	rest := make([]cas.Content, len(few))
	for k, i := range few {
		rest[k] = blobs[i]
	}
	for k, err := range cas.PutEach(ctx, s, rest) {
		errs[few[k]] = err
	}
	return errs
}

// putTogether stores the blobs with these indexes, and notes the error of each. It returns false, and
// stores nothing, if the file system cannot put many files on the disk at once.
func (s *Store) putTogether(ctx context.Context, blobs []cas.Content, which []int, errs []error) bool {
	sync := func() error { return nil }
	if !s.options.Cache {
		disk, err := s.files.Whole(s.staging.dir)
		if err != nil {
			fail(blobs, which, errs, err)
			return true
		}
		if disk == nil {
			return false
		}
		defer disk.Close()
		sync = disk.Sync
	}
	temps := make([]string, len(blobs))
	each(which, func(i int) {
		if errs[i] = errors.Join(ctx.Err(), check(blobs[i])); errs[i] == nil {
			temps[i] = s.staging.newPath()
			errs[i] = s.files.Write(temps[i], blobs[i].Data)
		}
	})
	// The contents come first. Otherwise a file could contain zeros after a power cut.
	if err := sync(); err != nil {
		fail(blobs, which, errs, err)
	}
	each(which, func(i int) {
		if errs[i] == nil {
			// After this, the complete blob is visible, but perhaps not durable.
			errs[i] = s.files.Rename(temps[i], s.path(blobs[i].Digest))
		}
		if errs[i] != nil && temps[i] != "" {
			_ = s.files.Remove(temps[i]) // if this fails too, a later sweep removes the file
		}
	})
	if err := sync(); err != nil {
		fail(blobs, which, errs, err)
	}
	return true
}

// check returns an error unless a blob matches its digest.
func check(b cas.Content) error {
	if err := b.Digest.Validate(); err != nil {
		return err
	}
	if got := cas.Of(b.Data); got != b.Digest {
		return cas.Mismatch(b.Digest, "it is "+got.String())
	}
	return nil
}

// checkAll notes the error of each blob with one of these indexes, and returns the others with their indexes.
func checkAll(ctx context.Context, blobs []cas.Content, which []int, errs []error) (right []cas.Content, at []int) {
	right, at = make([]cas.Content, 0, len(which)), make([]int, 0, len(which))
	for _, i := range which {
		if errs[i] = errors.Join(ctx.Err(), check(blobs[i])); errs[i] == nil {
			right, at = append(right, blobs[i]), append(at, i)
		}
	}
	return right, at
}

// fail notes an error that concerns all blobs.
func fail(blobs []cas.Content, which []int, errs []error, err error) {
	for _, i := range which {
		if errs[i] == nil {
			errs[i] = fmt.Errorf("storing blob %s: %w", blobs[i].Digest, err)
		}
	}
}

// each calls do for every index, on all processors if there are many.
func each(indexes []int, do func(i int)) {
	_ = cas.Parallel(context.Background(), min(runtime.GOMAXPROCS(0), 1+len(indexes)/together), indexes, func(_ context.Context, i int) error {
		do(i)
		return nil
	})
}
