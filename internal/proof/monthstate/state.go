// Package monthstate keeps one farm state for each month, so that a replay can begin there. A coordinator saves and
// serves the states. Nobody signs them: a reader compares a state's hash with its epoch's leaf in the log.
package monthstate

import (
	"fmt"
	"hash/crc32"
	"time"

	"gavel/raftfsm/wire"
)

// MaxBytes limits an encoded State.
const MaxBytes = 1 << 30

// Prefix is the start of the path under which a coordinator serves a state. The rest of the path is the month.
const (
	Prefix      = "state/"
	monthLayout = "2006-01"
)

// Path returns the path of the last state that was saved in the month of t, in UTC.
func Path(t time.Time) string { return Prefix + t.UTC().Format(monthLayout) }

// State is the farm state at the end of an epoch.
type State struct {
	Header
	Snapshot []byte
}

// Header says when a state was saved.
type Header struct {
	Epoch      uint64
	WallMillis int64
	// LatestMillis is the latest wall time that the coordinator had seen. It is later than WallMillis if a clock has gone back.
	LatestMillis int64
}

const headerBytes = 28

// Code is the canonical encoding. It ends with a checksum, because a Keeper resumes from a saved header without
// comparing it with the log.
func (h *Header) Code(c *wire.Coder) {
	c.U64(&h.Epoch)
	c.I64(&h.WallMillis)
	c.I64(&h.LatestMillis)
	want := crc32.ChecksumIEEE(fmt.Append(nil, h.Epoch, h.WallMillis, h.LatestMillis))
	sum := want
	c.U32(&sum)
	if sum != want {
		c.Refuse("the header is damaged")
	}
}

// Code is the canonical encoding.
func (s *State) Code(c *wire.Coder) {
	s.Header.Code(c)
	c.Blob(&s.Snapshot, MaxBytes)
}
