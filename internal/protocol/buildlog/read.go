package buildlog

import (
	"errors"

	"gavel/raftfsm/build"
)

// ErrMissing says that the farm lacks a log, or a part of it.
var ErrMissing = errors.New("the farm does not have the whole log")

// Text collects the decrypted chunks of a run's log or reports.
type Text struct {
	// ID is the id that the reader has asked for.
	ID build.ID

	marks Marks
	text  []byte
}

// Add appends the next chunk. It returns ErrMissing for a chunk of another log, because a coordinator of an older
// release answers with the builder's log.
func (t *Text) Add(log build.ID, offset uint64, chunk []byte) error {
	if log != t.ID {
		return ErrMissing
	}
	if len(t.text)+len(chunk) > MaxSealedBytes {
		return errors.New("the log is longer than a worker may send")
	}
	t.marks.See(offset, chunk, false)
	t.text = append(t.text, chunk...)
	return nil
}

// Whole returns the text, or ErrMissing if its end has not come.
func (t *Text) Whole() ([]byte, error) {
	if !t.marks.Whole() {
		return nil, ErrMissing
	}
	return t.text, nil
}

// A Reader returns the whole decrypted log with an id. Its error is ErrMissing if a later call may succeed.
type Reader func(id build.ID) ([]byte, error)

// Log returns the first log that can be read of the given runs, and the run that it belongs to.
func (read Reader) Log(runs Runs) (Run, []byte, error) {
	return first(runs, func(r Run) ([]byte, error) { return read(r.Log) })
}

// Reports returns the first reports that can be read of the given runs, and the run that they belong to.
func (read Reader) Reports(runs Runs) (Run, *Reports, error) {
	return first(runs, func(r Run) (*Reports, error) {
		raw, err := read(ReportsID(r.Log))
		if err != nil {
			return nil, err
		}
		return Unpack(raw)
	})
}

// first tries each run that the farm has asked, so that one worker's silence or garbage does not hide another's text.
// If all fail, it returns the first run. The error is then ErrMissing if any run's text may still come.
func first[T any](runs Runs, read func(Run) (T, error)) (Run, T, error) {
	var none T
	var failure error
	asked := runs.Asked()
	for _, r := range asked {
		got, err := read(r)
		if err == nil {
			return r, got, nil
		}
		if failure == nil || errors.Is(err, ErrMissing) {
			failure = err
		}
	}
	switch {
	case len(asked) > 0:
		return asked[0], none, failure
	case len(runs) > 0:
		return runs[0], none, ErrMissing
	}
	return Run{}, none, ErrMissing
}
