package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"
)

// errEntry is wrapped if an entry on disk differs from the entry that was written.
var errEntry = errors.New("damaged entry")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksummed stores each entry with a CRC-32C in the Extensions field, which earlier releases ignore.
// Entries from those releases have no checksum, and are read unchecked. The checksum never leaves this
// node.
type checksummed struct{ Disk }

func checksumOf(l *raft.Log) []byte {
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{byte(l.Type)}, l.Index), l.Term)
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, l.Data))
}

// StoreLog implements raft.LogStore.
func (c checksummed) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It leaves the entries unchanged, because raft shares them.
func (c checksummed) StoreLogs(logs []*raft.Log) error {
	summed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		summed[i] = new(*l)
		summed[i].Extensions = checksumOf(l)
	}
	return c.Disk.StoreLogs(summed)
}

// GetLog implements raft.LogStore.
func (c checksummed) GetLog(index uint64, l *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil { // bbolt panics on a damaged page
			err = fmt.Errorf("%w %d: %v", errEntry, index, p)
		}
	}()
	*l = raft.Log{}
	switch err := c.Disk.GetLog(index, l); {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen):
		return err
	case err != nil:
		return fmt.Errorf("%w %d: %w", errEntry, index, err)
	case l.Index != index, len(l.Extensions) > 0 && !bytes.Equal(l.Extensions, checksumOf(l)):
		return fmt.Errorf("%w %d: its checksum is wrong", errEntry, index)
	}
	l.Extensions = nil
	return nil
}
