package audit

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/verify/evidence"
	"gavel/verify/tlog"
)

// membership returns who the coordinators were, by the leaves so far. After an error it ends before
// the roster that is forged.
func (a *auditor) membership() (evidence.Membership, error) {
	return a.founders().After(a.logged())
}

func (a *auditor) founders() evidence.Membership {
	return evidence.Founders(a.genesis).Accepting(a.o.Recoveries...)
}

// trustAt returns who must have signed a checkpoint of size leaves.
func (a *auditor) trustAt(size uint64) tlog.Trust {
	m, _ := a.membership() // checkRosters reports it
	return m.Trust(size)
}

// checkRosters checks that a majority of each roster has signed the next one. It returns an error
// for a recovery that is not accepted, because nothing then says who may sign the log.
func (a *auditor) checkRosters() error {
	m, err := a.membership()
	if unaccepted(err) {
		return unusable{err}
	}
	if err != nil {
		a.report.beside("rosters", "each signed by a majority of the one before", err.Error())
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

// unusable is an ErrUnusable with words of its own.
type unusable struct{ error }

func (u unusable) Unwrap() []error { return []error{u.error, ErrUnusable} }

// lostIn returns the recovery that lost a checkpoint: the checkpoint is not of this log, and the roster before
// that recovery has signed it.
func (a *auditor) lostIn(note []byte, c tlog.Checkpoint) (_ Recovery, lost bool) {
	if root, ok := a.rootAt(c.Size); ok && root == c.Root {
		return Recovery{}, false
	}
	for _, r := range a.report.Recoveries {
		if _, err := a.signaturesAt(note, r.Leaf); err == nil && c.Size > r.Leaf {
			return r, true
		}
	}
	return Recovery{}, false
}

// formalRoster checks that a change of members that is not replayed names the group key in use. A recovery
// replaces that key.
func (a *auditor) formalRoster(x *leaf) {
	key, known := a.groupKey()
	if r := x.of.Roster; r.Recovery != nil {
		if next, err := hex.DecodeString(string(r.GroupKey)); err == nil && len(next) == len(key) { // checkRosters reports another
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

// groupKeys returns the group keys that the audit knows, oldest first.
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

// certifiers returns the keys that may certify a build: the one under which it began and, because that
// group may be lost, the later ones. It returns none if the entries that made that key are not
// published.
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

// awaited returns the settled build whose leaves begin with x, among those that wait for their
// certificates. One group certifies builds in the order in which they settled. After a handover two
// groups do, so the leaf must say which build it is about.
func (a *auditor) awaited(x *leaf) (raftfsm.TranscriptOf, bool) {
	if x.of == nil || x.of.Record == nil && x.of.Build == nil {
		return raftfsm.TranscriptOf{}, false
	}
	inOrder := len(a.groupKeys()) <= 1
	for _, w := range a.waiting {
		named := x.of.Build != nil && raftfsm.ID(x.of.Build.Build) == w.Build
		if inOrder || named || x.of.Record != nil && a.attempted(w, x.of.Record.Signature) {
			return w, true
		}
	}
	return raftfsm.TranscriptOf{}, false
}

// attempted reports whether a signature is that of a worker that agreed on a waiting build.
func (a *auditor) attempted(w raftfsm.TranscriptOf, signature []byte) bool {
	raw := a.transcripts[w.Digest]
	if !bytes.Contains(raw, signature) {
		return false
	}
	t, err := build.ReadTranscript(raw, w.Digest)
	return err == nil && slices.ContainsFunc(t.Build.Agreeing(), func(i int) bool {
		return bytes.Equal(t.Build.Attempts[i].Opening.Signature, signature)
	})
}
