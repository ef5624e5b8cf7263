package worker

import (
	"encoding/hex"
	"fmt"

	"gavel/raftfsm/build"
)

// full formats a build id for the log, in the form that all gavel commands print.
func full(id build.ID) string { return hex.EncodeToString(id[:]) }

// short formats the id of an assignment or an auction for the log.
func short(id build.ID) string { return hex.EncodeToString(id[:8]) }

// idOf copies a 32-byte id from a message field.
func idOf(raw []byte, id *build.ID) error {
	if len(raw) != len(id) {
		return fmt.Errorf("an id has %d bytes, want %d", len(raw), len(id))
	}
	copy(id[:], raw)
	return nil
}
