package logleaves

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/proof/statusfile"
	"gavel/verify/tlog"
)

// TypeStatus is the type of a status list.
const TypeStatus = "gavel.status/v1"

// Status is a farm's status list. It lists the leaves of the log, up to a given size, that withdraw a result, revoke or
// replace a key (including the group key), or change the coordinators. With this list, a reader can check one bundle
// without reading the log. Coordinators sign the list as they sign checkpoints, and the times of their signatures date
// the list.
type Status struct {
	Type   string  `json:"type"`
	Origin string  `json:"origin"`
	Size   uint64  `json:"size,string"` // of the log
	Root   Hex     `json:"root"`
	Events []Event `json:"events"` // in the order of the log
}

// Event is an entry of a status list: a leaf that withdraws a result, changes a key, or changes the coordinators.
type Event struct {
	Leaf  uint64          `json:"leaf,string"`
	Entry json.RawMessage `json:"entry"`
}

// IsEvent reports whether a leaf belongs into status lists.
func (l *Leaf) IsEvent() bool {
	return l.Key != nil || l.Withdrawal != nil || l.Handover != nil || l.Roster != nil
}

// Bytes returns the list as RFC 8785 JSON. These are the bytes that are signed.
func (s *Status) Bytes() ([]byte, error) { return canonical(s) }

// signedStatus is a status list as it is served.
type signedStatus struct {
	Note   string          `json:"note"`
	Status json.RawMessage `json:"status"`
}

// StatusOrigin returns the origin of the notes that sign a log's status lists.
func StatusOrigin(origin string) string { return origin + "/status" }

// StatusCheckpoint returns the checkpoint that is signed for a list: its size is the log's, and
// its root is the SHA-256 of the list.
func StatusCheckpoint(origin string, size uint64, list []byte) tlog.Checkpoint {
	return tlog.Checkpoint{Origin: StatusOrigin(origin), Size: size, Root: sha256.Sum256(list)}
}

// StatusTrust returns the required signers for a log's status lists, given t, the required signers for its checkpoints.
func StatusTrust(t tlog.Trust) tlog.Trust {
	out := tlog.Trust{Origin: StatusOrigin(t.Origin), LogKey: t.LogKey, Quorum: t.Quorum}
	for _, c := range t.Cosigners {
		out.Cosigners = append(out.Cosigners, tlog.Cosigner{Name: out.Origin + c.Name[len(t.Origin):], PKIX: c.PKIX})
	}
	return out
}

// SignedStatus combines a status list and its signed note into the file that is served.
func SignedStatus(list, note []byte) ([]byte, error) {
	return canonical(&signedStatus{string(note), list})
}

// MaxStatusBytes limits a status list. A roster has a few kilobytes, other events less than one.
const MaxStatusBytes = 64 << 20

// OpenStatus reads a served status list and checks its signatures. The list may be signed with t's log key or with any
// key in others. A long slice of keys, such as those from an unverified list, costs little: only the keys that a
// signature names are tried. The result's Times contains the times of the signatures.
func OpenStatus(raw []byte, t tlog.Trust, others ...[]byte) (*Status, *tlog.Opened, error) {
	s, opened, err := openStatus(raw, t, others)
	if err != nil {
		return nil, nil, fmt.Errorf("opening status list: %w", err)
	}
	return s, opened, nil
}

func openStatus(raw []byte, t tlog.Trust, others [][]byte) (*Status, *tlog.Opened, error) {
	if len(raw) > MaxStatusBytes {
		return nil, nil, fmt.Errorf("the list has %d bytes, but the limit is %d", len(raw), MaxStatusBytes)
	}
	f, err := statusfile.Split(raw)
	if err == nil {
		err = decodeCanonical(f.Frame, new(signedStatus))
	}
	if err != nil {
		return nil, nil, err
	}
	if key := tlog.SignedBy(f.Note, StatusOrigin(t.Origin), others); key != nil {
		t.LogKey = key
	}
	trust := StatusTrust(t)
	opened, err := trust.Open(f.Note)
	if err != nil {
		return nil, nil, err
	}
	errOther := errors.New("the signatures belong to another list")
	if opened.Checkpoint != StatusCheckpoint(t.Origin, opened.Size, f.List) {
		return nil, nil, errOther
	}
	s, err := readList(f)
	if err != nil {
		return nil, nil, err
	}
	if s.Type != TypeStatus || s.Origin != t.Origin || s.Size != opened.Size {
		return nil, nil, errOther
	}
	// The list itself may revoke the key of one of its signers.
	trust = StatusTrust(Unrevoked(t, s.Size, s.Events))
	opened, err = trust.Open(f.Note)
	return s, opened, err
}

// readList parses the list in a status file. It validates the events one at a time before it parses the whole list,
// because anybody can start a farm and sign a malicious list.
func readList(f *statusfile.File) (*Status, error) {
	const frameBytes, eventFrameBytes = 512, 48 // at most, around all events and around an entry
	n, last, explained := 0, uint64(0), frameBytes
	for at, entry := range f.Events("") {
		leaf, err := Read(entry)
		if err != nil {
			return nil, fmt.Errorf("event %d: %w", n, err)
		}
		if !leaf.IsEvent() || at >= f.Says.Size || n > 0 && at <= last {
			return nil, fmt.Errorf("event %d (leaf %d) is invalid or out of order", n, at)
		}
		n, last, explained = n+1, at, explained+len(entry)+eventFrameBytes
	}
	if len(f.List) > explained {
		return nil, statusfile.ErrForm
	}
	s := new(Status)
	return s, decodeCanonical(f.List, s)
}

// Withdrawn returns the withdrawal of a build's result and the index of its leaf.
func (s *Status) Withdrawn(id ID) (w *Withdrawal, leaf uint64, ok bool) {
	for i := range s.Events {
		if l, err := Read(s.Events[i].Entry); err == nil && l.Withdrawal != nil && ID(l.Withdrawal.Build) == id {
			return l.Withdrawal, s.Events[i].Leaf, true
		}
	}
	return nil, 0, false
}

// GroupKeys returns the trusted group keys of a cluster, and all keys that succeeded them through handovers. Each key
// has signed its successor, so it does not matter who signed the status list. A trusted key's predecessor does not
// become trusted.
func (s *Status) GroupKeys(cluster ID, trusted ...[96]byte) [][96]byte {
	out := slices.Clone(trusted)
	for i := range s.Events {
		l, err := Read(s.Events[i].Entry)
		if err != nil || l.Handover == nil {
			continue
		}
		before, after, err := l.Handover.Check(cluster)
		if err == nil && slices.Contains(out, [96]byte(before)) && !slices.Contains(out, [96]byte(after)) {
			out = append(out, after)
		}
	}
	return out
}

// KeyEvents returns the changes of an account's keys, oldest first, with the indexes of their
// leaves.
func (s *Status) KeyEvents(account ID) (events []*Key, leaves []uint64) {
	for i := range s.Events {
		if l, err := Read(s.Events[i].Entry); err == nil && l.Key != nil && ID(l.Key.Account) == account {
			events, leaves = append(events, l.Key), append(leaves, s.Events[i].Leaf)
		}
	}
	return events, leaves
}

// ReadUnverifiedStatus reads a served status list without checking signatures.
func ReadUnverifiedStatus(raw []byte) (*Status, error) {
	var signed signedStatus
	if len(raw) > MaxStatusBytes {
		return nil, fmt.Errorf("reading status list: the list has %d bytes, but the limit is %d", len(raw), MaxStatusBytes)
	}
	if err := decodeCanonical(raw, &signed); err != nil {
		return nil, fmt.Errorf("reading status list: %w", err)
	}
	s := new(Status)
	if err := decodeCanonical(signed.Status, s); err != nil {
		return nil, fmt.Errorf("reading status list: %w", err)
	}
	return s, nil
}
