package audit

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// membership returns the history of the coordinator rosters, according to the leaves read so far. If a roster
// is invalid, membership returns an error and the history before that roster.
func (a *auditor) membership() (logleaves.Membership, error) {
	return a.founders().After(a.logged())
}

func (a *auditor) founders() logleaves.Membership {
	return logleaves.Founders(a.genesis).Accepting(a.o.Recoveries...)
}

// trustAt returns the required signers for a checkpoint of the given size.
func (a *auditor) trustAt(size uint64) tlog.Trust {
	m, _ := a.membership() // checkRosters reports the error
	return m.Trust(size)
}

// checkRosters checks that a majority of each roster has signed the next roster. It returns an error if the log has a farm
// recovery that the user has not accepted in Options.Recoveries. The audit then cannot tell who must sign the log.
func (a *auditor) checkRosters() error {
	m, err := a.membership()
	if unaccepted(err) {
		return unusable{err}
	}
	if err != nil {
		a.report.deviateOutsideLeaves("rosters", "each roster signed by a majority of the previous roster", err.Error())
	}
	a.report.Rosters = uint64(len(m.Rosters()))
	for _, r := range m.Rosters() {
		if v := r.Recovery; v != nil {
			a.report.Recoveries = append(a.report.Recoveries, Recovery{hexOf(r.ID(a.cluster)), m.Leaf(r.Version), v.Entry, v.Builds, v.KeptMillis, v.Reason})
		}
	}
	return nil
}

func unaccepted(err error) bool { return errors.As(err, new(*build.UnacceptedError)) }

// unusable wraps an error so that it matches ErrUnusable but keeps its own message.
type unusable struct{ error }

func (u unusable) Unwrap() []error { return []error{u.error, ErrUnusable} }

// lostIn returns the disaster recovery in which the farm lost some of the leaves that checkpoint c covers, if there is
// one. note is c with its signatures. Three conditions must hold: c does not match this log, c has more leaves than the
// log had before the recovery, and the coordinators from before the recovery signed c.
func (a *auditor) lostIn(note []byte, c tlog.Checkpoint) (_ Recovery, lost bool) {
	if root, ok := a.rootAt(c.Size); ok && root == c.Root {
		return Recovery{}, false
	}
	for _, r := range a.report.Recoveries {
		if _, err := a.verifySignaturesAt(note, r.Leaf); err == nil && c.Size > r.Leaf {
			return r, true
		}
	}
	return Recovery{}, false
}

// checkRosterWithoutReplay checks a roster change that the replay did not reach. The leaf must name the beacon's current public key (the
// group key). If the change is a recovery, the leaf also names a new group key, which becomes the current one.
func (a *auditor) checkRosterWithoutReplay(x *leaf) {
	key, known := a.groupKey()
	if r := x.of.Roster; r.Recovery != nil {
		if next, err := hex.DecodeString(string(r.GroupKey)); err == nil && len(next) == len(key) { // checkRosters reports an invalid key
			a.handedTo = append(a.handedTo, beacon.GroupKey(next))
		}
		if want := hex.EncodeToString(key[:]); known && string(r.OldKey) != want {
			a.report.deviate(x.index, "old_key", want, string(r.OldKey))
		}
		return
	}
	if want, got := hex.EncodeToString(key[:]), string(x.of.Roster.GroupKey); known && got != want {
		a.report.deviate(x.index, "group_key", want, got)
	}
}

// groupKeys returns all public keys of the beacon that the audit knows, oldest first.
func (a *auditor) groupKeys() (keys []beacon.GroupKey) {
	s := a.replay.State()
	for _, f := range s.FormerKeys() {
		keys = append(keys, f.Key)
	}
	if s.Keys().Done {
		keys = append(keys, s.Keys().Group.Key)
	}
	return append(keys, a.handedTo...)
}

// certifiers returns the beacon keys that may sign a build's certificate: `began`, the key at the build's start, and all later
// keys. Later keys count because a handover may happen before the build ends. If `began` is not a known key, only the newest key
// may sign, or none if the entries that generated the first key are not published yet.
func (a *auditor) certifiers(began beacon.GroupKey) []beacon.GroupKey {
	keys := a.groupKeys()
	if at := slices.Index(keys, began); at >= 0 {
		return keys[at:]
	}
	if !a.replay.State().Keys().Done {
		return nil
	}
	return keys[len(keys)-1:]
}

// waitingBuildOf returns the build whose first log leaf is x. It searches the builds that have settled, but that the
// coordinators have not yet signed with their group key.
//
// As long as there has been only one group key, builds are signed in the order in which they settled, so x belongs to
// the first waiting build. After a change of that key, both keys sign builds and the order is unknown. Then x is
// matched by its build id or its worker's signature.
func (a *auditor) waitingBuildOf(x *leaf) (raftfsm.TranscriptOf, bool) {
	if x.of == nil || x.of.Record == nil && x.of.Build == nil {
		return raftfsm.TranscriptOf{}, false
	}
	inOrder := len(a.groupKeys()) <= 1
	for _, w := range a.waiting {
		named := x.of.Build != nil && raftfsm.ID(x.of.Build.Build) == w.Build
		if inOrder || named || x.of.Record != nil && a.signedByAgreeingWorker(w, x.of.Record.Signature) {
			return w, true
		}
	}
	return raftfsm.TranscriptOf{}, false
}

// signedByAgreeingWorker reports whether the signature is from a worker that agreed on the result of build w.
func (a *auditor) signedByAgreeingWorker(w raftfsm.TranscriptOf, signature []byte) bool {
	raw := a.transcripts[w.Digest]
	if !bytes.Contains(raw, signature) {
		return false
	}
	t, err := build.ReadTranscript(raw, w.Digest)
	return err == nil && slices.ContainsFunc(t.Build.Agreeing(), func(i int) bool {
		return bytes.Equal(t.Build.Attempts[i].Opening.Signature, signature)
	})
}
