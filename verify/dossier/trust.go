package dossier

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Trust holds the inputs that the user trusts independently of the dossier.
type Trust struct {
	// Genesis names the coordinators and the cluster's key. It is nil if only Key is known. Pinned is true if the user has
	// confirmed the genesis, for example by its digest.
	Genesis *raftfsm.Genesis
	Pinned  bool
	// Known lists the ids of the farms that the user works with. Such a farm counts as named for a strict check, but not
	// for a policy. A farm is never rejected just because it is missing from Known.
	Known []ID
	// Own lists the ids of the farms whose directories the user has. They count as Known. If such a farm is a trial farm, each
	// of its workers counts as a machine. AllowTrial counts the workers of every trial farm in that way.
	Own        []ID
	AllowTrial bool
	// Key is the public key of the bundle's signer, as PKIX DER. If it is empty, a summary is checked with the key in the
	// genesis, and a provenance with the keys in the transcript. With a genesis, only that cluster's keys may sign a
	// summary.
	Key []byte
	// GroupKeys are the beacon's trusted group keys, compressed. If there are none, the group key in the summary is taken on trust.
	GroupKeys     [][96]byte
	Witnesses     []tlog.Cosigner
	WitnessQuorum int
	// Recoveries are the ids of the farm's disaster recoveries that the user accepts.
	Recoveries []ID
	// AsOf is the time at which the result must have been valid. If it is zero, every withdrawal and revocation in the status list applies.
	AsOf time.Time
}

// ErrFarmNotNamed is the reason why a strict check fails if [Trust.Names] is false.
var ErrFarmNotNamed = errors.New("nothing that you named confirms which farm this is from, and anybody can start a farm. " +
	"Set " + ClusterVariable + " to the id that the farm's admin has given you, or " + FarmVariable + " to your own farm's directory")

// Names reports whether the user has said that they trust the farm from which some evidence comes. cluster is that
// farm's id, which the caller has compared with Genesis. Every strict check requires a named farm, because anybody can
// start a farm that signs anything.
func (t *Trust) Names(cluster ID) bool {
	return t.Pinned || slices.Contains(t.Known, cluster) || t.Owns(cluster)
}

// Owns reports whether the user has the directory of a farm.
func (t *Trust) Owns(cluster ID) bool { return slices.Contains(t.Own, cluster) }

// AcceptsTrial reports whether each worker of a trial farm counts as a machine. Otherwise the whole farm is one machine.
func (t *Trust) AcceptsTrial(cluster ID) bool { return t.AllowTrial || t.Owns(cluster) }

// ErrTrial is the reason why a check fails for a trial farm that the user does not accept.
var ErrTrial = errors.New("a trial farm counts as one machine, because one computer made all its runs. " +
	"Build the file yourself with gavel rebuild. If the farm is yours, set " + FarmVariable + " to its directory. " +
	"If you trust that computer, set " + AllowTrialVariable + "=1")

// NotNamed returns the reason why a strict check fails if [Trust.Names] is false. It matches [ErrFarmNotNamed].
func (t *Trust) NotNamed() error {
	known := slices.Concat(t.Known, t.Own)
	if len(known) == 0 {
		return ErrFarmNotNamed
	}
	return fmt.Errorf("this belongs to another farm than cluster %.6x, which your environment or login names. So %w", known[0], ErrFarmNotNamed)
}

// pin compares the genesis with the cluster id that the user gave. It sets Pinned if they match, and returns a failed report if
// they differ.
func (t *Trust) pin(cluster string) (failed *Report) {
	if got := t.Genesis.Digest(); hex.EncodeToString(got[:]) != strings.ToLower(cluster) {
		failed = &Report{}
		failed.Fail("the genesis is for cluster %x, not %s: it belongs to another farm", got, cluster)
		return failed
	}
	t.Pinned = true
	return nil
}

// usable returns an error if t's witness quorum, witnesses or keys are invalid. No dossier could pass with such a Trust.
func (t *Trust) usable() error {
	if t.WitnessQuorum < 0 || t.WitnessQuorum > len(t.Witnesses) {
		return fmt.Errorf("%w: the witness quorum is %d, but %d witnesses are named: the quorum must be between 0 and the number of witnesses", ErrUnusable, t.WitnessQuorum, len(t.Witnesses))
	}
	if t.Genesis != nil {
		trust := logleaves.Trust(t.Genesis)
		trust.Witnesses = t.Witnesses
		if err := trust.Check(); err != nil {
			return fmt.Errorf("%w: %w", ErrUnusable, err)
		}
	}
	for _, key := range t.GroupKeys {
		if err := beacon.GroupKey(key).Check(); err != nil {
			return fmt.Errorf("%w: %x… is not a group key: %w", ErrUnusable, key[:8], err)
		}
	}
	return nil
}
