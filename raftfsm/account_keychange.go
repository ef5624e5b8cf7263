package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// revoke takes a key out of use.
func (ks *keyrings) revoke(sender ID, m *build.Revoke) build.Outcome {
	key, role, ok := ks.keyOf(m.Account)
	switch {
	case !ok:
		return build.Refuse(build.CodeUnknownAccount, "there is no such account")
	case sender != m.Account && sender != ks.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the key's owner or the admin may revoke a key")
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case build.AccountID(key) != m.Key:
		return build.Refuse(build.CodeStale, "the key to revoke is not the current key of %s", ks.participants.keyName(m.Account))
	case ks.revoked(m.Account):
		return build.Outcome{Subject: m.Account}
	case m.Account == ks.adminID():
		return build.Refuse(build.CodeNotAllowed, "the admin's key cannot be revoked, only replaced (gavel keys rotate): the key is needed to recover the farm")
	}
	if out := ks.checkRosterKeepsQuorum(m.Account); out.Code != build.Done {
		return out
	}
	ks.recordChange(m.Account, role, KeyEvent{OldKey: slices.Clone(key), Revoked: true, Reason: m.Reason, By: sender})
	if w, ok := ks.participants.worker(m.Account); ok {
		ks.participants.setAbsent(w, true) // the worker is absent until it sends a command with a new key
	}
	ks.participants.repay(m.Account)
	return build.Outcome{Subject: m.Account}
}

// rotate replaces a key with a new one.
func (ks *keyrings) rotate(sender ID, m *build.Rotate) build.Outcome {
	old, role, ok := ks.keyOf(m.Account)
	if !ok {
		return build.Refuse(build.CodeUnknownAccount, "there is no such account")
	}
	if ks.isLastRotation(m, old) {
		return build.Outcome{Subject: m.Account}
	}
	switch {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case build.AccountID(old) != m.OldKey:
		return build.Refuse(build.CodeStale, "the given old key is not the current key of %s", ks.participants.keyName(m.Account))
	case role == escrow.Coordinator.String():
		return build.Refuse(build.CodeNotAllowed, "a coordinator's key is fixed in genesis or a roster and cannot be replaced; revoke the key and remove the coordinator")
	case !ks.freshKey(m.NewKey):
		return build.Refuse(build.CodeExists, "the new key is or was in use already: create another key (gavel keys new)")
	}
	msg := build.RotationBytes(ks.cluster, m.Account, m.OldKey, build.AccountID(m.NewKey))
	if err := ks.verify.signature(m.NewKey, msg, m.Possession); err != nil {
		return build.Refuse(build.CodeBadSignature, "the new key's own signature is invalid: %v", err)
	}
	if out := ks.mayRotate(sender, m, old, role, msg); out.Code != build.Done {
		return out
	}
	ks.recordChange(m.Account, role, KeyEvent{OldKey: slices.Clone(old), NewKey: slices.Clone(m.NewKey), Reason: m.Reason, By: sender})
	return build.Outcome{Subject: m.Account}
}

// isLastRotation reports whether the key replacement m has already been applied, as the last change of the account's
// key. The argument `now` is the account's current key.
func (ks *keyrings) isLastRotation(m *build.Rotate, now []byte) bool {
	k := ks.rings[m.Account]
	if k == nil || k.Revoked || len(k.Events) == 0 || !bytes.Equal(now, m.NewKey) {
		return false
	}
	return build.AccountID(k.Events[len(k.Events)-1].OldKey) == m.OldKey
}

// signerOfRepeatedRotation detects a rotation that was already applied and is sent again. It returns
// the old key, which signed that rotation.
func (ks *keyrings) signerOfRepeatedRotation(m *build.Command, now []byte) (key []byte, ok bool) {
	var p build.Rotate
	if m.Type != build.TypeRotate || wire.Decode(m.Payload, &p) != nil || p.Account != m.Sender || !ks.isLastRotation(&p, now) {
		return nil, false
	}
	events := ks.rings[m.Sender].Events
	return events[len(events)-1].OldKey, true
}

// mayRotate checks that a key rotation is authorised. An account may replace its own key, and the admin
// may replace a revoked key. Replacing the cluster's key needs the old key's signature, plus either the
// admin or a threshold of coordinators. If the cluster's key was revoked, the admin and the coordinators
// must both approve instead. If the admin's key is lost, a threshold of coordinators can replace it.
func (ks *keyrings) mayRotate(sender ID, m *build.Rotate, old []byte, role string, msg []byte) build.Outcome {
	admin, revoked := sender == ks.adminID(), ks.revoked(m.Account)
	byCoordinators := func() build.Outcome { return ks.checkQuorum(ks.membership.currentMembers(), msg, m.Vouches) }
	switch {
	case role == RoleCluster && revoked:
		if !admin {
			return build.Refuse(build.CodeNotAllowed, "only the admin, with the signatures of %d coordinators, may replace the cluster's revoked key", ks.membership.threshold())
		}
		return byCoordinators()
	case role == RoleCluster:
		if err := ks.verify.signature(old, msg, m.Old); err != nil {
			return build.Refuse(build.CodeBadSignature, "the signature of the cluster's old key is invalid: %v", err)
		}
		if admin {
			return build.Outcome{}
		}
		return byCoordinators()
	case role == escrow.Admin.String() && !admin:
		return byCoordinators()
	case sender == m.Account:
		return ks.checkNoLiveBuilds(m.Account)
	case !admin:
		return build.Refuse(build.CodeNotAllowed, "only the key's owner may replace a key; the admin may replace a revoked key")
	case !revoked:
		return build.Refuse(build.CodeWrongState, "the key of %s is in use: revoke it first (gavel keys revoke)", ks.participants.name(m.Account))
	}
	return build.Outcome{}
}

// checkNoLiveBuilds refuses to replace a worker's key while the worker takes part in unsettled builds. The
// worker's statements were signed with the old key, and would be checked against the new key.
func (ks *keyrings) checkNoLiveBuilds(account ID) build.Outcome {
	if _, ok := ks.participants.worker(account); !ok {
		return build.Outcome{}
	}
	if n := ks.builds.countWithWorker(account); n > 0 {
		return build.Refuse(build.CodeBusy, "this worker takes part in %d running builds: drain the worker first", n)
	}
	return build.Outcome{}
}

// recordChange records a key change, updates the account and adds an item for the log.
func (ks *keyrings) recordChange(account ID, role string, e KeyEvent) {
	k := ks.rings[account]
	if k == nil {
		k = &Keyring{Account: account}
		ks.rings[account] = k
	}
	e.FarmMillis, e.WallMillis, e.Index = ks.now, ks.wall, ks.index
	k.Key, k.Revoked = e.OldKey, e.Revoked
	if !e.Revoked {
		k.Key = e.NewKey
	}
	if len(k.Events) == maxKeyEvents {
		delete(ks.owners, build.AccountID(k.Events[0].OldKey))
		k.Events = slices.Delete(k.Events, 0, 1)
	}
	k.Events = append(k.Events, e)
	ks.indexRing(k)
	ks.touch(kindKeyring, account)
	if role != RoleCluster {
		ks.participants.setKey(account, k.Key)
	}
	ks.evidence.addItem(Item{Key: &KeyItem{Account: account, Role: role, KeyEvent: e}})
}

// checkRosterKeepsQuorum refuses to revoke a coordinator's key if the current or the next roster would be left
// with fewer unrevoked keys than its signing threshold. The farm could then sign nothing.
func (ks *keyrings) checkRosterKeepsQuorum(account ID) build.Outcome {
	for _, roster := range [][]build.Coordinator{ks.membership.currentMembers(), ks.membership.nextMembers()} {
		left := count(roster, func(m build.Coordinator) bool { return m.ID != account && !ks.revoked(m.ID) })
		if t := beacon.Threshold(len(roster)); shareIndex(roster, account) != 0 && left < t {
			return build.Refuse(build.CodeQuorum, "revoking this key would leave %d coordinators, but %d are needed: the farm would stop", left, t)
		}
	}
	return build.Outcome{}
}

// checkQuorum checks that enough of the roster's members have signed msg to reach the signing threshold. Revoked keys do not
// count.
func (ks *keyrings) checkQuorum(roster []build.Coordinator, msg []byte, vouches []build.Vouch) build.Outcome {
	good := 0
	for i := range vouches {
		v := &vouches[i]
		if i > 0 && wire.Compare32(vouches[i-1].Coordinator, v.Coordinator) >= 0 {
			return build.Refuse(build.CodeMalformed, "the signatures are not sorted by coordinator id")
		}
		if shareIndex(roster, v.Coordinator) == 0 {
			return build.Refuse(build.CodeNotAllowed, "only coordinators may sign this command")
		}
		if ks.signed(v.Coordinator, msg, v.Signature) {
			good++
		}
	}
	if t := beacon.Threshold(len(roster)); good < t {
		return build.Refuse(build.CodeQuorum, "%d coordinators signed, want %d", good, t)
	}
	return build.Outcome{}
}

// signed reports whether a coordinator has signed msg with a key that is not revoked.
func (ks *keyrings) signed(coordinator ID, msg, signature []byte) bool {
	a, ok := ks.participants.account(coordinator)
	return ok && !ks.revoked(coordinator) && ks.verify.signature(a.Key, msg, signature) == nil
}
