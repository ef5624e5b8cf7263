package audit

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// A slot describes one leaf that the log must have, according to the replay.
type slot struct {
	what string   // a description for the report
	key  [32]byte // the lookup key that the leaf must have; see keyOf
	// check compares the leaf with its expected content. beside, unless nil, reports faults in the files that belong to the
	// leaf, such as a transcript. beside is called even if the leaf is missing.
	check  func(x *leaf)
	beside func(at uint64)
}

// keyOf returns a lookup key for matching a leaf with its slot. The key is a hash of only the identifying
// fields, such as an epoch number, a build id, an account or a signature. So a leaf still matches its slot if
// other fields were changed.
func keyOf(l *logleaves.Leaf) [32]byte {
	switch {
	case l.Epoch != nil:
		return wire.NewHasher("audit-epoch").U64(l.Epoch.Number).Sum()
	case l.Build != nil:
		return wire.NewHasher("audit-build").Fixed(l.Build.Build).Sum()
	case l.Record != nil:
		return recordKey(l.Record.Signature, l.Record.PKIX)
	case l.Key != nil:
		return wire.NewHasher("audit-key").Fixed(l.Key.Account).U64(l.Key.Index).Sum()
	case l.Withdrawal != nil:
		return wire.NewHasher("audit-withdrawal").Fixed(l.Withdrawal.Build).Sum()
	case l.Roster != nil:
		return wire.NewHasher("audit-roster").U64(l.Roster.Version).Sum()
	case l.Handover != nil:
		return wire.NewHasher("audit-handover").U64(l.Handover.Round).Sum()
	}
	return [32]byte{}
}

func recordKey(sig, pkix []byte) [32]byte {
	return wire.NewHasher("audit-record").Var(sig).Var(pkix).Sum()
}

func (a *auditor) describe(x *leaf) string {
	switch {
	case x.of == nil:
		return fmt.Sprint(x.err) // it wraps logleaves.ErrLeaf
	case x.of.Epoch != nil:
		return fmt.Sprintf("epoch %d", x.of.Epoch.Number)
	case x.of.Build != nil:
		return fmt.Sprintf("build %x without a result", x.of.Build.Build[:8])
	case x.of.Record != nil && a.isClusterKey(x.of.Record.PKIX):
		return fmt.Sprintf("a summary with the signature %x…", x.of.Record.Signature[:8])
	case x.of.Record != nil:
		return fmt.Sprintf("a provenance signed by %s", a.keyName(x.of.Record.PKIX))
	case x.of.Key != nil:
		return fmt.Sprintf("a change of the key of %x", x.of.Key.Account[:8])
	case x.of.Withdrawal != nil:
		return fmt.Sprintf("the withdrawal of build %x", x.of.Withdrawal.Build[:8])
	case x.of.Roster != nil:
		return fmt.Sprintf("roster %d of the coordinators", x.of.Roster.Version)
	case x.of.Handover != nil:
		return fmt.Sprintf("handover %d of the group key", x.of.Handover.Round)
	}
	return "a leaf of another kind"
}

func (a *auditor) keyName(pkix []byte) string {
	id := build.AccountID(pkix)
	return fmt.Sprintf("%s %x", a.replay.State().Name(id), id[:8])
}

// slots returns the leaf that the log must have for an event of the state machine, such as the end of an epoch or a key
// change. The event must not be a build.
func (a *auditor) slots(item *raftfsm.Item) ([]slot, error) {
	switch {
	case item.Epoch != nil:
		want, err := logleaves.EpochLeaf(item.Epoch)
		return []slot{a.exactSlot(fmt.Sprintf("epoch %d", item.Epoch.Number), want, nil)}, err
	case item.Key != nil:
		want, err := logleaves.KeyLeaf(item.Key)
		return []slot{a.exactSlot(fmt.Sprintf("the key of %x", item.Key.Account[:8]), want, nil)}, err
	case item.Withdrawal != nil:
		want, err := logleaves.WithdrawalLeaf(item.Withdrawal)
		return []slot{a.exactSlot(fmt.Sprintf("the withdrawal of build %x", item.Withdrawal.Build[:8]), want, nil)}, err
	case item.Roster != nil:
		want, err := logleaves.RosterLeaf(item.Roster)
		return []slot{a.exactSlot(fmt.Sprintf("roster %d of the coordinators", item.Roster.Roster.Version), want, nil)}, err
	case item.Handover != nil:
		want, err := logleaves.HandoverLeaf(item.Handover)
		return []slot{a.exactSlot(fmt.Sprintf("handover %d of the group key", item.Handover.Round), want, nil)}, err
	}
	return nil, fmt.Errorf("%w: the state machine produced an item of an unknown kind", ErrUnusable)
}

// exactSlot returns a slot whose leaf must equal `want` byte for byte.
func (a *auditor) exactSlot(what string, want []byte, beside func(at uint64)) slot {
	of, err := logleaves.Read(want)
	if err != nil {
		of = &logleaves.Leaf{} // cannot happen: the leaf was just derived
	}
	return slot{what: what, key: keyOf(of), beside: beside, check: func(x *leaf) {
		if bytes.Equal(x.raw, want) {
			return
		}
		diffJSON(want, x.raw, func(field, want, got string) { a.report.deviate(x.index, field, want, got) })
	}}
}

// expectedSlots checks a settled build's files and returns the build's expected leaves. The files must be
// checked first, because only the summary file says which workers have a provenance leaf.
func (c *certifiedBuild) expectedSlots() ([]slot, error) {
	a, item, t := c.a, c.item, c.transcript
	c.check()
	if c.content == nil || c.summary == nil && c.cannotBeSummarised() {
		want, err := logleaves.BuildLeaf(item, t.Build.Verdict)
		return []slot{a.exactSlot(c.name+" without a result", want, c.reportFileFaults)}, err
	}
	var out []slot
	for _, i := range c.loggedAttempts() {
		attempt := &t.Build.Attempts[i]
		party, _ := t.Party(attempt.Worker)
		out = append(out, slot{
			what:  fmt.Sprintf("the provenance of %s for %s", party.Name, c.name),
			key:   recordKey(attempt.Opening.Signature, party.Key),
			check: a.checkProvenance,
		})
	}
	return append(out, c.summarySlot()), nil
}

// checkProvenance checks the leaf of a worker's provenance. The log has only the statement's digest, which is enough to verify
// an ECDSA signature (see leaf.forged). An Ed25519 signature is not checked, because that needs the whole statement.
func (a *auditor) checkProvenance(x *leaf) {
	r := x.of.Record
	if x.forged {
		a.report.deviate(x.index, "signature", "the worker's signature over the digest "+hex.EncodeToString(r.Digest), "a signature that does not match")
	}
}

// cannotBeSummarised reports whether the result contains something that no summary can express, such as a
// file name that is not UTF-8. For such a build, the log has the transcript but no summary or provenance.
func (c *certifiedBuild) cannotBeSummarised() bool {
	if c.manifest == nil {
		return false
	}
	of, err := logleaves.NewCertified(c.item, c.transcript, c.manifest)
	if err != nil {
		return false
	}
	_, err = of.Summary(nil, nil).Statement()
	return err != nil
}

// loggedAttempts returns the indexes of the workers' runs (Build.Attempts) whose provenance must be in the log. These are
// the runs that agree on the result. A run is skipped if the summary leaves it out, or if it lacks a key or a signature.
func (c *certifiedBuild) loggedAttempts() (out []int) {
	b := &c.transcript.Build
	leftOut := map[[32]byte]int{}
	if c.summary != nil {
		for _, l := range c.summary.LeftOut {
			leftOut[l.Worker]++
		}
	}
	for _, i := range b.Agreeing() {
		attempt := &b.Attempts[i]
		if leftOut[attempt.Worker] > 0 {
			leftOut[attempt.Worker]--
			continue
		}
		party, ok := c.transcript.Party(attempt.Worker)
		if !ok || len(party.Key) == 0 || len(attempt.Opening.Signature) == 0 {
			continue
		}
		out = append(out, i)
	}
	return out
}

func (c *certifiedBuild) summarySlot() slot {
	s := slot{what: "the summary of " + c.name, beside: c.reportFileFaults, check: func(*leaf) {}}
	if c.envelope == nil {
		return s // c.reportFileFaults reports the bad file; any summary signed by the cluster's key fits
	}
	s.key = recordKey(c.signature, c.key)
	want, err := attest.Leaf(c.statement, c.signature, c.key)
	s.check = func(x *leaf) {
		if err == nil && !bytes.Equal(x.raw, want) {
			diffJSON(want, x.raw, func(field, want, got string) { c.a.report.deviate(x.index, field, want, got) })
		}
	}
	return s
}

func (a *auditor) isClusterKey(pkix []byte) bool {
	return slices.ContainsFunc(a.clusterKeys, func(k []byte) bool { return bytes.Equal(k, pkix) })
}

func (a *auditor) clusterKey() []byte { return a.clusterKeys[len(a.clusterKeys)-1] }
