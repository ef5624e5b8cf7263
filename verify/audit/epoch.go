package audit

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// epochEntries reads an epoch's entries. The result `there` is false if the entries are not published (yet). The argument
// `at` is the index of the epoch's leaf. If the epoch's file is invalid, epochEntries reports one violation at that leaf and
// returns nil entries.
func (a *auditor) epochEntries(ctx context.Context, number, at uint64) (entries logleaves.EpochEntries, there bool, err error) {
	if a.lastRead.number == number {
		return a.lastRead.entries, a.lastRead.there, nil
	}
	path := logleaves.EpochPath(number)
	raw, err := a.read(ctx, path, logleaves.MaxEpochBytes)
	want, got, none := missingFileDeviation(err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case none:
		there, a.ledgerSpoiled = true, true
		a.report.deviate(at, path, want, got)
	case err != nil:
		return nil, false, err
	default:
		there = true
		if err := wire.Decode(raw, &entries); err != nil {
			a.report.deviate(at, path, "the epoch's entries in canonical encoding", err.Error())
			entries, a.ledgerSpoiled = nil, true
		}
	}
	a.lastRead.number, a.lastRead.entries, a.lastRead.there = number, entries, there
	return entries, there, nil
}

// replayEpoch applies the next epoch's entries, and returns the resulting items: the events for which the log must have leaves.
// The replay stops at the first entry whose logged record differs from the state machine's result. The argument `at` is the
// index of the epoch's leaf.
func (a *auditor) replayEpoch(ctx context.Context, at uint64) (items []raftfsm.Item, err error) {
	number := a.epochs + 1
	entries, there, err := a.epochEntries(ctx, number, at)
	switch {
	case err != nil:
		return nil, err
	case !there:
		a.halted, a.untold = true, true
		return nil, nil
	case entries == nil:
		a.stop("at epoch %d, whose entries cannot be read", number)
		return nil, nil
	}
	defer a.verifyAhead(entries)()
	for i := range entries {
		left, ok, err := a.replayEntry(at, &entries[i])
		if err != nil {
			return nil, err
		}
		items = append(items, left...)
		if !ok {
			a.stop("at entry %d of epoch %d", entries[i].Index, number)
			return items, nil
		}
		ends := slices.ContainsFunc(left, func(x raftfsm.Item) bool { return x.Epoch != nil })
		if last := i == len(entries)-1; ends != last {
			a.report.deviate(at, logleaves.EpochPath(number)+" entries", fmt.Sprintf("the epoch to end exactly at its last entry (see entry %d)", entries[i].Index), fmt.Sprintf("%d entries, ending with entry %d", len(entries), entries[len(entries)-1].Index))
			a.stop("at entry %d of epoch %d", entries[i].Index, number)
			return items, nil
		}
	}
	if len(entries) == 0 {
		a.report.deviate(at, logleaves.EpochPath(number)+" entries", "at least one entry", "none")
		a.stop("at epoch %d", number)
		return nil, nil
	}
	a.epochs = number
	a.verifyBeaconSignatures(false)
	return items, nil
}

// stopIfReplayedOtherEntries compares the replay's hashes for the segment's last epoch with the hashes in that epoch's leaf.
// If both the chain hash and the state hash differ, an epoch's file of entries was changed. The replay then stops, because every
// later epoch would differ too. If only one hash differs, the leaf itself is wrong, and the replay continues.
func (a *auditor) stopIfReplayedOtherEntries(s *segment, items []raftfsm.Item) {
	replayed := slices.IndexFunc(items, func(x raftfsm.Item) bool { return x.Epoch != nil && x.Epoch.Number == s.last })
	logged := s.epochLeaf(s.last)
	if replayed < 0 || logged == nil {
		return
	}
	if want, got := items[replayed].Epoch, logged.of.Epoch; want.Chain != raftfsm.ID(got.Chain) && want.State != raftfsm.ID(got.State) {
		a.epochs, a.lastChain = s.last-1, raftfsm.ID(got.Chain)
		a.report.Epochs, a.ledgerSpoiled = a.epochs, true
		a.stop("at epoch %d, whose entries are not the ones that the epoch's leaf describes", s.last)
	}
}

// replayEntry applies one entry and compares the result with the log's record of that entry. ok is false if the replay must stop.
// An error means that this version of Gavel cannot replay the log, and ends the audit without a report. If the audit has
// already found violations, the error becomes one more violation instead, so that the report is not lost.
func (a *auditor) replayEntry(at uint64, e *raftfsm.Entry) (items []raftfsm.Item, ok bool, err error) {
	if e.Index <= a.index {
		a.report.deviate(at, fmt.Sprintf("entry %d index", e.Index), fmt.Sprintf("more than %d", a.index), fmt.Sprint(e.Index))
		return nil, false, nil
	}
	a.index = e.Index
	a.receipts.checkAgainstEntry(a, at, e)
	applied, err := a.apply(e)
	if errors.As(err, new(raftfsm.OtherDraft)) {
		a.verifyBeaconSignatures(true)
		if a.report.noViolation() {
			return nil, false, err
		}
	}
	if err != nil {
		a.report.deviate(at, fmt.Sprintf("entry %d", e.Index), "an entry that the state machine accepts", err.Error())
		return nil, false, nil
	}
	a.credit = append(a.credit, unverifiedEntry{at, e.Index, e.Data})
	a.tally(e, &applied)
	for _, t := range applied.Transcripts {
		a.transcripts[t.Digest] = t.Bytes
		a.waiting = append(a.waiting, raftfsm.TranscriptOf{Build: t.Build, Digest: t.Digest})
	}
	if record := wire.Encode(e); !bytes.Equal(record, applied.Record) {
		if err := a.checkSwitch(e); err != nil {
			a.verifyBeaconSignatures(true)
			if a.report.noViolation() {
				return nil, false, fmt.Errorf("%w: the farm switched rules at entry %d: %w", ErrUnusable, e.Index, err)
			}
		}
		var want raftfsm.Entry
		if err := wire.Decode(applied.Record, &want); err == nil { // the record was just encoded, so this cannot fail
			(&differ{a: a, at: at, index: e.Index, left: maxFields}).entry(&want, e)
		}
		a.ledgerSpoiled = true // stop checking the ledger, because all later balances would differ too
		return applied.Items, false, nil
	}
	a.recordTransfers(at, e)
	a.report.Entries++
	a.report.Transfers += uint64(len(e.Movements))
	if a.o.Observe != nil {
		a.o.Observe(a.replay.State(), &applied)
	}
	return applied.Items, true, nil
}

// checkSwitch returns an error if the admin switched the farm to rules that this release does not know. It reads only
// the command's first field, because later rules may add others. So it checks the admin's signature, but not the coordinators'.
func (a *auditor) checkSwitch(e *raftfsm.Entry) error {
	var batch build.Batch
	if wire.Decode(e.Data, &batch) != nil || len(e.Codes) != len(batch.Commands) {
		return nil
	}
	for i, m := range batch.Commands {
		if m.Type != build.TypeRules || e.Codes[i] != uint32(build.Done) || len(m.Payload) < 4 || m.Sender != build.AccountID(a.genesis.AdminKey) {
			continue
		}
		if key, out := a.replay.State().SenderKey(&m); out.Code != build.Done || wire.VerifySignature(key, m.SigningBytes(a.cluster), m.Signature) != nil {
			continue
		}
		if err := build.CheckRules(build.Rules(binary.BigEndian.Uint32(m.Payload))); err != nil {
			return err
		}
	}
	return nil
}

// apply runs the state machine. It turns a panic into an error, because a forged entry may cause a panic.
func (a *auditor) apply(e *raftfsm.Entry) (out raftfsm.Applied, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case raftfsm.OtherDraft:
			err = p
		default:
			err = fmt.Errorf("%v", p)
		}
	}()
	if slices.Contains(e.Codes, uint32(build.CodeBadBeacon)) {
		return a.replay.ApplyChecked(e.Index, e.Data), nil
	}
	return a.replay.Apply(e.Index, e.Data), nil
}

// recordTransfers records an entry's movements in the audit's own ledger. It works even if the replay has stopped.
func (a *auditor) recordTransfers(at uint64, e *raftfsm.Entry) {
	left := maxFields
	a.ledger.record(e, func(field, want, got string) {
		if left > 0 && !a.ledgerSpoiled {
			left--
			a.report.deviate(at, field, want, got)
		}
	})
	if left < maxFields {
		a.ledgerSpoiled = true // stop checking the ledger, because all later balances would differ too
	}
}

func (a *auditor) tally(e *raftfsm.Entry, applied *raftfsm.Applied) {
	a.report.Commands += uint64(len(applied.Outcomes))
	var batch build.Batch
	if wire.Decode(e.Data, &batch) != nil {
		return
	}
	for i := range batch.Commands {
		m := &batch.Commands[i]
		if applied.Outcomes[i].Code != build.Done {
			continue
		}
		switch m.Type {
		case build.TypeAuctioneer:
			var p build.Auctioneer
			if wire.Decode(m.Payload, &p) == nil && p.Act == build.ActClear {
				a.report.Auctions++
			}
		case build.TypeBeacon:
			var p build.Beacon
			if wire.Decode(m.Payload, &p) != nil || p.Purpose == build.PurposeCertificate {
				continue
			}
			a.report.Draws++
			if p.Purpose == build.PurposeAsks || p.Purpose == build.PurposeCandle {
				a.report.Auctions++
			}
		}
	}
}
