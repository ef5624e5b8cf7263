package logleaves

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/raftfsm"
	"gavel/verify/attest"
)

// ErrLeaf says that an entry of the log is not one that a coordinator writes.
var ErrLeaf = errors.New("not a leaf of a farm's log")

// Leaf is a decoded entry of the log. Exactly one field is set.
type Leaf struct {
	Epoch *Epoch
	Build *Build
	Key   *Key
	// Withdrawal is set if the leaf withdraws a result, which invalidates that result's earlier summary.
	Withdrawal *Withdrawal
	Handover   *Handover
	Roster     *Roster
	// Record is set if the leaf records a signed provenance or summary.
	Record *attest.Record
}

// Read decodes an entry of the log. Each kind of entry must be in its canonical form. Errors wrap
// ErrLeaf.
func Read(entry []byte) (*Leaf, error) {
	l, err := read(entry)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLeaf, err)
	}
	return l, nil
}

func read(entry []byte) (*Leaf, error) {
	var head struct {
		Type string `json:"type"`
		Kind string `json:"kind"`
	}
	if err := json.Unmarshal(entry, &head); err != nil {
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	l := &Leaf{}
	switch head.Type {
	case "":
		var err error
		l.Record, err = attest.ReadLeaf(entry)
		return l, err
	case TypeEpoch:
		l.Epoch = new(Epoch)
		return l, decodeCanonical(entry, l.Epoch)
	case TypeBuild:
		l.Build = new(Build)
		return l, decodeCanonical(entry, l.Build)
	case TypeKey:
		l.Key = new(Key)
		return l, decodeCanonical(entry, l.Key)
	case TypeWithdrawal:
		l.Withdrawal = new(Withdrawal)
		return l, decodeCanonical(entry, l.Withdrawal)
	case TypeRoster:
		l.Roster = new(Roster)
		if bytes.Count(entry, []byte(",")) > maxRosterCommas {
			return nil, errors.New("the roster has too many members or signatures")
		}
		return l, decodeCanonical(entry, l.Roster)
	case TypeHandover:
		l.Handover = new(Handover)
		return l, decodeCanonical(entry, l.Handover)
	}
	return nil, fmt.Errorf("it has the unknown type %q", head.Type)
}

// decodeCanonical decodes an entry and refuses it unless it is in canonical form.
func decodeCanonical(entry []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(entry))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("reading its JSON: %w", err)
	}
	again, err := canonical(v)
	if err != nil {
		return err
	}
	if !bytes.Equal(entry, again) {
		return errors.New("it is not in canonical form")
	}
	return nil
}

// Ends reports whether this log entry is the last one about its subject, such as a build. That is true of every entry
// except a worker's provenance statement. A build's provenance statements are followed by its summary, which is signed
// with clusterKey.
func (l *Leaf) Ends(clusterKey []byte) bool {
	return l.Record == nil || bytes.Equal(l.Record.PKIX, clusterKey)
}

// ClusterKeyAfter returns the cluster's key, in PKIX DER, that applies after this leaf. That is the new key if the leaf
// replaces the cluster's key, and clusterKey otherwise.
func (l *Leaf) ClusterKeyAfter(clusterKey []byte) ([]byte, error) {
	if l.Key == nil || l.Key.Role != raftfsm.RoleCluster || l.Key.NewKey == "" {
		return clusterKey, nil
	}
	key, err := hex.DecodeString(string(l.Key.NewKey))
	if err != nil {
		return nil, fmt.Errorf("reading the cluster's new key: %w", err)
	}
	return key, nil
}
