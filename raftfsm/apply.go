package raftfsm

import (
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxValidAheadMillis is how far a command's expiry may be ahead of farm time.
const maxValidAheadMillis = 3_600_000

// must panics on a broken invariant, because continuing would spread the damage.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("raftfsm: broken invariant: %v", err))
	}
}

// applyEntry applies one Raft entry. It never fails: commands that cannot be decoded or
// are not allowed leave the state as it was, and their outcomes say why.
func (s *State) applyEntry(index uint64, data []byte) Applied {
	s.before, s.index = s.index, index
	s.concerned.reset()
	var batch build.Batch
	if err := wire.Decode(data, &batch); err != nil {
		return s.finishEntry(index, data, []build.Outcome{build.Refuse(build.CodeMalformed, "%v", err)})
	}
	proven := s.groupKeys.proveBeacons(batch.Commands)
	outcomes := make([]build.Outcome, len(batch.Commands))
	for i := range batch.Commands {
		outcomes[i] = s.apply(&batch.Commands[i], proven)
		must(s.books.checkBalanced())
	}
	s.activateDueRebuilds()
	s.stopWaitingForGone()
	s.dispatch()
	s.watchOldGroups()
	s.groupKeys.changeMembers()
	s.builds.forgetSettled()
	s.participants.collectDebts(s.Rules())
	s.participants.spendIncome()
	s.participants.repayLoans()
	s.books.recoverOverpaid()
	must(s.books.checkBalanced())
	return s.finishEntry(index, data, outcomes)
}

// finishEntry finishes applying an entry. It adds the entry's record to the hash chain, updates the state
// hash, and ends the epoch if the epoch has reached a limit.
func (s *State) finishEntry(index uint64, data []byte, outcomes []build.Outcome) Applied {
	debts := s.participants.takeIncurred()
	if s.rehearsed {
		s.evidence.certifyNext()
		s.forgetTouched()
		return Applied{Index: index, Outcomes: outcomes}
	}
	record := wire.Encode(entryOf(s.ledger, index, data, outcomes))
	ended, bookings := s.evidence.chainEntry(index, record), s.ledger.Bookings()
	s.rehash()
	if ended != nil {
		ended.State, ended.Secrets = s.root, s.secrets()
		s.evidence.addItem(Item{Epoch: ended})
	}
	out := s.evidence.takeOutput(index, record, outcomes)
	out.Bookings, out.WallMillis, out.Debts = bookings, s.wall, debts
	return out
}

// apply applies one command.
func (s *State) apply(m *build.Command, proven proofs) build.Outcome {
	if m.Version != build.Version {
		return build.Refuse(build.CodeMalformed, "the command has version %d, but this binary supports only version %d", m.Version, build.Version)
	}
	if m.Type == build.TypeRecover && s.Rules().Has(build.RuleRecovery) {
		return decoded(m, s.recover)
	}
	if !m.Type.Signed() {
		return s.applyProven(m, proven)
	}
	if out := s.checkExpiryAndSignature(m); out.Code != build.Done {
		return out
	}
	if out := s.checkSenderAllowed(m); out.Code != build.Done {
		return out
	}
	if !needsDeduplication(m.Type, s.Rules()) {
		return s.applySigned(m)
	}
	asked := *m
	asked.Sender = s.OnBehalf(m)
	key := requestKey(&asked)
	if out, ok := s.requests.outcomeOf(key); ok {
		return out
	}
	if out := s.requests.makeRoom(asked.Sender, s.Rules()); out.Code != build.Done {
		return out
	}
	out := s.applySigned(m)
	if out.Code == build.Done {
		s.requests.add(key, &asked, out)
	}
	return out
}

// CheckAhead refuses a command whose expiry is too far ahead of the farm time `now`. The limit is one hour, or three
// hours under build.RuleQuietTime. The longer limit is needed because a leader's crash can lose two hours of farm time
// that a client has already seen.
func (s *State) CheckAhead(m *build.Command, now int64) build.Outcome {
	limit, words := int64(maxValidAheadMillis), "an hour"
	if s.Rules().Has(build.RuleQuietTime) {
		limit, words = 3*limit, "three hours"
	}
	if m.ValidUntilMillis > now+limit {
		return build.Refuse(build.CodeMalformed, "the command's expiry is more than %s in the future", words)
	}
	return build.Outcome{}
}

// checkExpiryAndSignature checks a signed command's expiry and signature.
func (s *State) checkExpiryAndSignature(m *build.Command) build.Outcome {
	if m.ValidUntilMillis < s.now {
		return build.Refuse(build.CodeStale, "the command expired at farm time %d ms; the current farm time is %d ms", m.ValidUntilMillis, s.now)
	}
	if out := s.CheckAhead(m, s.now); out.Code != build.Done {
		return out
	}
	key, out := s.SenderKey(m)
	if out.Code != build.Done {
		return out
	}
	if err := s.verify.signature(key, m.SigningBytes(s.cluster), m.Signature); err != nil {
		return build.Refuse(build.CodeBadSignature, "%v", err)
	}
	return build.Outcome{}
}

// SenderKey returns the key with which a command must be signed. That is the account's key, or the key in
// the payload if the command creates the account. If the command repeats a key rotation that was already
// applied, SenderKey returns the old key, because the old key signed the command.
func (s *State) SenderKey(m *build.Command) ([]byte, build.Outcome) {
	if a, ok := s.participants.account(m.Sender); ok {
		if old, again := s.keyrings.signerOfRepeatedRotation(m, a.Key); again {
			return old, build.Outcome{}
		}
		return a.Key, build.Outcome{}
	}
	if key, ok := s.newcomerKey(m); ok {
		return key, build.Outcome{}
	}
	var key []byte
	switch m.Type {
	case build.TypeOpen:
		var p build.Open
		if err := wire.Decode(m.Payload, &p); err != nil {
			return nil, build.Refuse(build.CodeMalformed, "%v", err)
		}
		key = p.Key
	case build.TypeJoin:
		if !s.Rules().Has(build.RuleMembersChange) { // releases without this command answer with the same code
			return nil, build.Refuse(build.CodeUnknownAccount, "coordinators can join only under rules %d or newer (gavel cluster rules)", build.RuleMembersChange.Since())
		}
		var p build.Join
		if err := wire.Decode(m.Payload, &p); err != nil {
			return nil, build.Refuse(build.CodeMalformed, "%v", err)
		}
		key = p.Key
	case build.TypeRegister:
		p, err := build.DecodeRegister(m.Payload, s.Rules())
		if err != nil {
			return nil, build.Refuse(build.CodeMalformed, "%v", err)
		}
		key = p.Key
	default:
		return nil, build.Refuse(build.CodeUnknownAccount, "the sender has no account")
	}
	if build.AccountID(key) != m.Sender {
		return nil, build.Refuse(build.CodeNotAllowed, "the command's sender id does not match the key in the command")
	}
	return key, build.Outcome{}
}

// checkSenderAllowed refuses a command that is signed with a revoked key, or that a CI job may not send. A revoked key may still
// send a revocation, which changes nothing.
func (s *State) checkSenderAllowed(m *build.Command) build.Outcome {
	if m.Type != build.TypeRevoke && s.keyrings.revoked(m.Sender) {
		return build.Refuse(build.CodeNotAllowed, "the key of %s was revoked: the admin can replace the key (gavel keys rotate)", s.participants.name(m.Sender))
	}
	if m.Type == build.TypeHurry && s.Rules().Has(build.RuleIdleRebuilds) {
		return build.Outcome{} // allowed for CI jobs too
	}
	return s.jobs.checkCommandAllowed(m, s.Rules())
}
