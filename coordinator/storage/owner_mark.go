package storage

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/internal/base/shortid"
)

// A mark records which farm owns a store, so that no farm deletes the files of another. The mark is the file
// owner.json, in a store's directory or below a bucket's prefix. A new farm refuses a store that another farm has
// marked or filled. A store changes its owner only if the admin asks for that.

const (
	// MarkName is the name of the mark's file or object.
	MarkName = "owner.json"
	// maxMarkBytes limits what is read of a mark. A mark takes about 300 bytes.
	maxMarkBytes = 4 << 10
)

// ErrRefused is wrapped by the errors for a store that this farm must not use.
var ErrRefused = errors.New("the store is not this farm's")

// errDamaged is wrapped by the error for a mark that cannot be decoded.
var errDamaged = errors.New(MarkName + " is damaged")

// mark is the content of owner.json. The ids are in hex. A directory's mark has only Farm.
type mark struct {
	Farm string `json:"farm"`
	// Recovery is the id of the owner's last recovery. It tells a restored copy from the farm that was backed up.
	Recovery string `json:"recovery,omitempty"`
	// Sole is true if the prefix was empty when it was marked, or if the admin has claimed it.
	Sole bool `json:"sole,omitempty"`
	// SharedWith is another farm that has found this mark on a prefix that it already used.
	SharedWith string `json:"shared_with,omitempty"`
}

func (m mark) encode() []byte {
	raw, _ := json.Marshal(m) // strings and a bool always encode
	return append(raw, '\n')
}

func decodeMark(raw []byte) (*mark, error) {
	var m mark
	if err := json.Unmarshal(raw, &m); err != nil {
		return nil, fmt.Errorf("%w: it is not JSON", errDamaged)
	}
	if !isID(m.Farm) || m.Recovery != "" && !isID(m.Recovery) || m.SharedWith != "" && !isID(m.SharedWith) {
		return nil, fmt.Errorf("%w: an id in it is not 64 hex digits", errDamaged)
	}
	return &m, nil
}

func isID(text string) bool {
	id, err := hex.DecodeString(text)
	return err == nil && len(id) == 32 && idText([32]byte(id)) == text
}

// idText returns an id in hex, or "" for the zero id.
func idText(id [32]byte) string {
	if id == [32]byte{} {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// refuseMarked returns the error for a store whose mark names another farm. unit is "directory" or "prefix".
func refuseMarked(place, unit string, m *mark) error {
	return fmt.Errorf("%w: %s belongs to the farm %s. %s", ErrRefused, place, shortid.OfHex(m.Farm), adviceFor(unit))
}

// refuseFilled returns the error for a store without a mark that a new farm finds filled.
func refuseFilled(place, unit string) error {
	return fmt.Errorf("%w: %s already has the files of a farm. %s", ErrRefused, place, adviceFor(unit))
}

func adviceFor(unit string) string {
	return fmt.Sprintf(`Give this farm a %s of its own, in --store or in "store" of its configuration. If the other farm is gone for good, you can empty the %[1]s instead`, unit)
}
