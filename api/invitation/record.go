package invitation

import (
	"encoding/base64"
	"errors"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// This file writes the public part of an invitation as one word, and reads that word. The farm's log has that part, and
// it is enough to revoke the invitation. It has no secret, so nobody can join with it.

const (
	recordPrefix = "record1_"
	// idBytes is how much of the invitation's id a record repeats. Without it, a mistyped record would revoke an
	// invitation that never existed.
	idBytes = 4
)

var errMistyped = errors.New("the invitation's record is not intact: copy the whole command again")

// Record returns the record of an invitation. It needs no shell quoting.
func Record(v build.JoinInvitation) string {
	id := v.ID()
	v.Signature = nil // the id does not depend on it
	return recordPrefix + base64.RawURLEncoding.EncodeToString(append(id[:idBytes], wire.Encode(&v)...))
}

// IsRecord reports whether a word is meant as a record.
func IsRecord(word string) bool { return strings.HasPrefix(word, recordPrefix) }

// ParseRecord reads a record. The result lacks the admin's signature.
func ParseRecord(word string) (build.JoinInvitation, error) {
	var v build.JoinInvitation
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(word, recordPrefix))
	if err != nil || len(raw) < idBytes || wire.Decode(raw[idBytes:], &v) != nil || Record(v) != word {
		return build.JoinInvitation{}, errMistyped
	}
	return v, nil
}
