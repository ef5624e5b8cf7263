package tree

import (
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// Budget counts what one walk over a client's directories reads or writes, and ends the walk at the
// limits of a tree. The walk must visit each distinct directory once. The zero Budget has
// DefaultLimits. It is safe for concurrent use. Its errors wrap cas.ErrTooLarge or cas.ErrMalformed.
type Budget struct {
	limits                      Limits
	directories, bytes, entries atomic.Int64
}

// Admit counts a directory. Call it before the directory is read.
func (b *Budget) Admit(d cas.Digest) error {
	if d.Size > MaxDirectoryBytes {
		return fmt.Errorf("directory %s: %w", d, listingTooLarge(d.Size))
	}
	if l := b.limits.orDefault(); b.directories.Add(1) > l.Directories || b.bytes.Add(d.Size) > l.ListBytes {
		return fmt.Errorf("%w: the tree has more than %d directories, or more than %d bytes of directory listings", cas.ErrTooLarge, l.Directories, l.ListBytes)
	}
	return nil
}

// Decode counts the entries of a REAPI Directory or Tree, and then decodes it.
func (b *Budget) Decode(raw []byte, m proto.Message) error {
	if err := b.addEntries(cas.CountItems(raw, m)); err != nil {
		return err
	}
	if err := proto.Unmarshal(raw, m); err != nil {
		return cas.Malformed(fmt.Errorf("not a REAPI directory: %w", err))
	}
	return nil
}

func (b *Budget) addEntries(n int64) error {
	if maximum := b.limits.orDefault().Entries; b.entries.Add(n) > maximum {
		return fmt.Errorf("%w: the tree has more than %d entries", cas.ErrTooLarge, maximum)
	}
	return nil
}
