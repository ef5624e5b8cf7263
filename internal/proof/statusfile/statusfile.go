// Package statusfile finds the parts of a served status list without parsing the list. So a reader can check the
// signatures first, and a forged list costs little. It relies on the canonical form, and checks no signature.
package statusfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"gavel/verify/tlog"
)

const (
	// MaxEventBytes limits an event. The largest is a roster, of a few kilobytes for each of its members.
	MaxEventBytes = 128 << 10
	// maxHeadBytes limits the size of the JSON-encoded checkpoint note. Escaping can turn each byte of the note into six.
	maxHeadBytes = 6*tlog.MaxNoteBytes + 32
)

// ErrForm means that a file is not a status list in the canonical form that coordinators write.
var ErrForm = errors.New("it is not in canonical form")

// File is a served status list.
type File struct {
	Note, List []byte
	// Says is the checkpoint that Note contains. Its signatures have not been verified.
	Says tlog.Checkpoint
	// Frame is the file's content, with the list replaced by null.
	Frame []byte
}

// Split separates a status list file into the parts of a File.
func Split(raw []byte) (*File, error) {
	const between = `","status":`
	at := bytes.Index(raw[:min(len(raw), maxHeadBytes)], []byte(between))
	if at < 0 || raw[len(raw)-1] != '}' {
		return nil, ErrForm
	}
	at += len(between)
	f := &File{List: raw[at : len(raw)-1], Frame: append(raw[:at:at], "null}"...)}
	var frame struct{ Note string }
	err := json.Unmarshal(f.Frame, &frame)
	if err != nil {
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	f.Note = []byte(frame.Note)
	f.Says, err = tlog.ReadUnverified(f.Note)
	return f, err
}

// Events yields the leaf number and the entry of each event whose entry starts with the prefix `begins`. The entry of a
// malformed event is nil. The search needs no JSON parser: quotes inside a JSON string are escaped, so a string cannot
// be mistaken for an event.
func (f *File) Events(begins string) iter.Seq2[uint64, []byte] {
	const open, between, end = `{"entry":`, `,"leaf":"`, `"}`
	return func(yield func(uint64, []byte) bool) {
		for rest, sought := f.List, []byte(open+begins); ; {
			at := bytes.Index(rest, sought)
			if at < 0 {
				return
			}
			rest = rest[at+len(open):]
			entry, after, _ := bytes.Cut(rest[:min(len(rest), MaxEventBytes)], []byte(between))
			digits, _, _ := bytes.Cut(after[:min(len(after), 32)], []byte(end))
			leaf, err := strconv.ParseUint(string(digits), 10, 64)
			rest = rest[len(entry):]
			if err != nil {
				entry = nil
			}
			if !yield(leaf, entry) {
				return
			}
		}
	}
}
