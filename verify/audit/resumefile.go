package audit

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/durable"
)

// Resumer saves the state of an audit. An interrupted audit continues from that state, and a later audit
// of the same log starts where the earlier audit ended. Keep the state private, because anybody who can
// change it can make an audit skip leaves.
type Resumer interface {
	// Load returns nil if there is no state.
	Load() ([]byte, error)
	Save(state []byte) error
}

// ResumeFile keeps the state in a file.
type ResumeFile string

// resumeMagic is the first line of every state file.
const resumeMagic = "gavel audit state\n"

// Load reads the file.
func (f ResumeFile) Load() ([]byte, error) {
	raw, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	state, ours := bytes.CutPrefix(raw, []byte(resumeMagic))
	if err == nil && !ours {
		return raw, nil // not a state file: the audit fails to decode it, and warns
	}
	return state, err
}

// foreign reports whether the file exists and is not an audit state file. Save must not overwrite such a file.
func (f ResumeFile) foreign() bool {
	file, err := os.Open(string(f))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = file.Close() }()
	head := make([]byte, len(resumeMagic))
	_, err = io.ReadFull(file, head)
	return err != nil || string(head) != resumeMagic
}

// Save replaces the file atomically: a crash leaves either the old state or the new state.
func (f ResumeFile) Save(state []byte) error {
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o700); err != nil {
		return err
	}
	return durable.File{Temp: ".audit-*", Sync: durable.SyncContent}.Write(string(f), append([]byte(resumeMagic), state...))
}
