package attest

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/raftfsm/wire"
)

// ErrWithheld says that a file is not a valid Withheld file, or holds a different command than the one that ran.
var ErrWithheld = errors.New("the file does not reveal the withheld command")

// WithheldType is the value of the "type" field in the JSON file that reveals a withheld command.
const WithheldType = "gavel.withheld/v1"

// Withheld holds a command that the requester keeps secret, including its environment. The provenance then has only a salted
// hash of the command (the commitment). If the requester reveals this value, anybody can recompute the hash and so confirm
// which command ran.
type Withheld struct {
	Salt    [32]byte // random; also part of the action, so that nobody can test a guessed command against the action's digest
	Command []byte   // the encoded REAPI Command
}

// Commitment returns the published commitment: H("withheld" ‖ salt ‖ command). Without the salt, the
// commitment reveals nothing about the command. No other command matches the commitment.
func (w *Withheld) Commitment() [32]byte {
	return wire.NewHasher("withheld").Fixed(w.Salt).Var(w.Command).Sum()
}

type withheldFile struct {
	Command    []byte `json:"command"` // base64
	Commitment string `json:"commitment"`
	Salt       string `json:"salt"`
	Type       string `json:"type"`
}

// File returns w as RFC 8785 JSON, for the requester to keep.
func (w *Withheld) File() ([]byte, error) {
	return canonicalJSON(withheldFile{Type: WithheldType, Commitment: hexDigest(w.Commitment()), Salt: hex.EncodeToString(w.Salt[:]), Command: w.Command}, true)
}

// ReadWithheld parses the file that reveals a secret command. The bytes must be exactly those that the method
// Withheld.File produces. Errors wrap ErrWithheld.
func ReadWithheld(raw []byte) (*Withheld, error) {
	if len(raw) > MaxWithheldBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, but the limit is %d", ErrWithheld, len(raw), MaxWithheldBytes)
	}
	var f withheldFile
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&f); err != nil {
		return nil, fmt.Errorf("%w: reading its JSON: %w", ErrWithheld, err)
	}
	r := &hexReader{}
	w := &Withheld{Salt: r.digest(f.Salt), Command: f.Command}
	if r.err != nil {
		return nil, fmt.Errorf("%w: %w", ErrWithheld, r.err)
	}
	if again, err := w.File(); err != nil || !bytes.Equal(again, raw) {
		return nil, errors.Join(fmt.Errorf("%w: it is not in the form that gavel submit writes, or was changed", ErrWithheld), err)
	}
	return w, nil
}
