package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"gavel/internal/base/durable"
)

// Use is a coordinator's record of the prefix that it has last used. A farm keeps serving from a prefix that it has
// used, whoever owns that prefix. The record is a file with the prefix's name, which is empty before the first use.
type Use struct {
	file string
	last atomic.Pointer[string]
}

// OpenUse reads the record. If its file is absent, OpenUse creates it with the prefix `inherited`. That is the prefix
// that the farm has used before this coordinator kept a record, or "" for a new farm.
func OpenUse(file, inherited string) (*Use, error) {
	u := &Use{file: file}
	raw, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return u, u.write(inherited)
	}
	if err != nil {
		return nil, fmt.Errorf("reading which bucket the coordinator has used: %w", err)
	}
	u.last.Store(new(strings.TrimSpace(string(raw))))
	return u, nil
}

func (u *Use) place() string { return *u.last.Load() }

// record notes the use of a prefix. Calls must not overlap.
func (u *Use) record(place string) error {
	if u.place() == place {
		return nil
	}
	return u.write(place)
}

func (u *Use) write(place string) error {
	file := durable.File{Temp: ".bucket-used-", Mode: 0o600}
	if err := file.Write(u.file, []byte(place+"\n")); err != nil {
		return fmt.Errorf("recording which bucket the coordinator uses: %w", err)
	}
	u.last.Store(&place)
	return nil
}
