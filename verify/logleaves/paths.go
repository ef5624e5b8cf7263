package logleaves

import (
	"encoding/hex"
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/wire"
)

// These are the paths of the files that accompany the log in its directory.
const (
	GenesisPath     = "genesis"
	TrustedRootPath = "trusted_root.json"
	StatusPath      = "status.json"
)

// TranscriptPath returns the path of a transcript in the log's directory.
func TranscriptPath(digest ID) string { return "transcript/" + hex.EncodeToString(digest[:]) }

// ManifestPath returns the path of a delivered result's manifest.
func ManifestPath(content ID) string { return "manifest/" + hex.EncodeToString(content[:]) }

// SummaryPath returns the path of a build's verification summary, in its DSSE envelope.
func SummaryPath(id ID) string { return "vsa/" + hex.EncodeToString(id[:]) + ".dsse.json" }

// MaxEpochBytes limits the size of an epoch's file of entries for readers. An epoch ends once it reaches 4 MiB, but its
// last entry may have the maximum size of an entry.
const MaxEpochBytes = 96 << 20

// EpochPath returns the path of an epoch's entries.
func EpochPath(number uint64) string { return fmt.Sprintf("epoch/%d", number) }

// maxEpochEntries limits the number of entries in an epoch's file.
const maxEpochEntries = 1 << 16

// EpochEntries are the entries of an epoch as they are served.
type EpochEntries []raftfsm.Entry

// Code is the canonical encoding.
func (e *EpochEntries) Code(c *wire.Coder) { wire.Records(c, (*[]raftfsm.Entry)(e), maxEpochEntries) }

// CheckEntries checks an epoch's entries against the values in the epoch's item or leaf: the first and last index, the
// number of entries, and the hash chain. The error says what differs.
func CheckEntries(entries EpochEntries, first, last, count uint64, before, chain ID) error {
	if uint64(len(entries)) != count {
		return fmt.Errorf("the epoch has %d entries, but the log says %d", len(entries), count)
	}
	at := before
	for i := range entries {
		e := &entries[i]
		if i == 0 && e.Index != first || i > 0 && e.Index <= entries[i-1].Index {
			return fmt.Errorf("entry %d of the epoch has index %d, which is out of order", i+1, e.Index)
		}
		at = raftfsm.Chain(at, e.Index, wire.Encode(e))
	}
	if count > 0 && entries[count-1].Index != last {
		return fmt.Errorf("the last entry has index %d, but the log says %d", entries[count-1].Index, last)
	}
	if at != chain {
		return fmt.Errorf("the entries' hash chain ends in %x, but the log says %x", at, chain)
	}
	return nil
}
