package bazelruns

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/raftfsm/wire"
)

// A run is stored in two kinds of rows. A batch row holds the notes of one call, and never changes. A head row
// summarises the batches that one coordinator received. Each row has only one writer, so copies never conflict.
//
// A key consists of the kind, a hash of the run's id, the account, and 8 bytes that identify the coordinator or the
// batch.
const (
	headRow  = 0
	batchRow = 1

	idBytes  = 16
	keyBytes = 1 + idBytes + 32 + 8
	// timeBytes is the length of the timestamp at the start of a batch row.
	timeBytes = 8
)

// runKey is the part of a key that names a run.
type runKey [idBytes + 32]byte

func hashOf(id string) []byte { return new(wire.NewHasher("invocation").Text(id).Sum())[:idBytes] }

func runKeyOf(id string, account [32]byte) runKey {
	return runKey(slices.Concat(hashOf(id), account[:]))
}

func (r *Run) key() runKey { return runKeyOf(r.ID, r.Account) }

func (k runKey) prefix(kind byte) []byte { return append([]byte{kind}, k[:]...) }

func (k runKey) row(kind byte, last []byte) []byte { return append(k.prefix(kind), last...) }

// head summarises the notes about a run that one coordinator has received.
type head struct {
	Teller
	Batches                              uint64 // the row's version
	ID, State, Command, Commit           string
	FirstMillis, LastMillis, StateMillis int64
	TookMillis, Bytes                    int64
	Cached, Built, Failed, Differing     int64
	Caught                               int64  // is encoded only if it or Branch is set
	Branch                               string // is encoded only if it is set
}

// Code is the canonical encoding.
func (h *head) Code(c *wire.Coder) {
	c.U64(&h.Batches)
	c.Bytes32(&h.Account)
	for _, text := range []*string{&h.Name, &h.Rule, &h.ID, &h.State, &h.Command, &h.Commit} {
		c.String(text, maxTextBytes)
	}
	for _, n := range []*int64{&h.FirstMillis, &h.LastMillis, &h.StateMillis, &h.TookMillis, &h.Bytes, &h.Cached, &h.Built, &h.Failed, &h.Differing} {
		c.I64(n)
	}
	if !c.More(h.Caught != 0 || h.Branch != "") {
		return
	}
	c.I64(&h.Caught)
	if c.More(h.Branch != "") {
		c.String(&h.Branch, maxTextBytes)
		if h.Branch == "" {
			c.Refuse("an empty branch must be omitted")
		}
	} else if h.Caught == 0 {
		c.Refuse("a last count of 0 must be omitted")
	}
}

// readHead decodes the stored summary of a run. It returns an empty summary if the content is absent or damaged.
func readHead(content []byte) *head {
	if h := new(head); wire.Decode(content, h) == nil {
		return h
	}
	return new(head)
}

// addNote updates the head with a note, and reports whether the note should also be stored in a batch row. room is the
// run's size limit. Notes about successes may fill half of it, and console output another quarter. The rest is reserved
// for failures.
func (h *head) addNote(n *gavelv1.InvocationNote, room int64) (listed bool) {
	switch n.Kind {
	case gavelv1.InvocationNote_KIND_STATE:
		h.TookMillis = max(h.TookMillis, n.RunMillis)
		if !isFinalState(h.State) {
			h.State, h.StateMillis = n.Detail, h.LastMillis
		}
		return false
	case gavelv1.InvocationNote_KIND_COMMAND:
		h.Command = n.Detail
		return false
	case gavelv1.InvocationNote_KIND_COMMIT:
		h.Commit = n.Detail
		return false
	case gavelv1.InvocationNote_KIND_BRANCH:
		h.Branch = n.Detail
		return false
	case gavelv1.InvocationNote_KIND_CACHED:
		h.Cached++
	case gavelv1.InvocationNote_KIND_BUILT:
		h.Built++
	case gavelv1.InvocationNote_KIND_FAILED:
		h.Failed++
	case gavelv1.InvocationNote_KIND_DIFFERS:
		h.Differing++
		if refutes(n) {
			h.State = buildevents.Failed
		}
		return h.Bytes < room
	case gavelv1.InvocationNote_KIND_CAUGHT:
		h.Caught++
		return h.Bytes < room
	case gavelv1.InvocationNote_KIND_CONSOLE:
		return h.Bytes < room-room/4
	}
	return h.Bytes < room/2 || Bad(n) && h.Bytes < room
}

// addBatch updates the head with a batch of notes. It returns the content of the batch's row: a timestamp, and the notes
// that fit into the run's size limit.
func (h *head) addBatch(notes []*gavelv1.InvocationNote, nowMillis, room int64) ([]byte, error) {
	if h.Batches == 0 {
		h.FirstMillis = nowMillis
	}
	h.Batches, h.LastMillis = h.Batches+1, max(h.LastMillis+1, nowMillis) // batches keep their order
	kept := new(gavelv1.InvocationNotes)
	for _, n := range notes {
		if h.addNote(n, room) {
			kept.Notes, h.Bytes = append(kept.Notes, n), h.Bytes+int64(proto.Size(n))
		}
	}
	if len(kept.Notes) == 0 && h.Bytes >= room/2 {
		return nil, nil
	}
	h.Bytes += rowBytes
	return proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint64(nil, uint64(h.LastMillis)), kept)
}

// notesOf returns the notes of batches, the oldest first. It skips a damaged batch.
func notesOf(batches [][]byte) (all []*gavelv1.InvocationNote) {
	slices.SortFunc(batches, slices.Compare)
	for _, content := range batches {
		if batch := new(gavelv1.InvocationNotes); len(content) > timeBytes && proto.Unmarshal(content[timeBytes:], batch) == nil {
			all = append(all, batch.Notes...)
		}
	}
	return all
}
