package audit

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// checkWithoutReplay checks the leaves that the replay did not reach. It makes only the checks that need no farm state.
func (a *auditor) checkWithoutReplay(ctx context.Context, leaves []leaf) error {
	for i := range leaves {
		x := &leaves[i]
		x.unreplayed = true
		var err error
		switch {
		case x.raw == nil: // tlog.Walk reports unreadable leaves
		case x.of == nil:
			a.report.deviate(x.index, "leaf", "a leaf of a farm's log", fmt.Sprint(x.err))
		case x.of.Epoch != nil:
			err = a.checkEpochWithoutReplay(ctx, x)
		case x.of.Build != nil:
			err = a.checkBuildWithoutReplay(ctx, x)
		case a.isSummary(x):
			a.checkProvenance(x)
			err = a.checkSummaryWithoutReplay(ctx, x)
		case x.of.Record != nil:
			a.checkProvenance(x)
		case x.of.Roster != nil:
			a.checkRosterWithoutReplay(x)
		case x.of.Handover != nil:
			a.checkHandoverWithoutReplay(x)
		case x.of.Key != nil:
			if key, err := x.of.ClusterKeyAfter(a.clusterKey()); err == nil && !equal(key, a.clusterKey()) {
				a.clusterKeys = append(a.clusterKeys, key)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkEpochWithoutReplay checks an epoch without a replay. The epoch must continue the hash chain, its entries must
// match its leaf, and their money movements must add up in the audit's own ledger.
func (a *auditor) checkEpochWithoutReplay(ctx context.Context, x *leaf) error {
	e := x.of.Epoch
	if want := a.lastEpoch + 1; e.Number != want {
		a.report.deviate(x.index, "number", fmt.Sprint(want), fmt.Sprint(e.Number))
	}
	if raftfsm.ID(e.Before) != a.lastChain {
		a.report.deviate(x.index, "before", hexOf(a.lastChain), e.Before.String())
	}
	a.lastEpoch, a.lastChain = e.Number, raftfsm.ID(e.Chain)
	entries, there, err := a.epochEntries(ctx, e.Number, x.index)
	switch {
	case err != nil:
		return err
	case !there || a.publishedMeanwhile(ctx):
		a.withheld = append(a.withheld, withheldEpoch{e.Number, x.index})
		return nil
	}
	a.reportWithheldEpochs()
	if entries == nil || e.Number == a.epochs+1 && a.report.Stopped != "" {
		return nil // the violation in this epoch was already reported
	}
	if err := logleaves.CheckEntries(entries, e.First, e.Last, e.Entries, raftfsm.ID(e.Before), raftfsm.ID(e.Chain)); err != nil {
		a.report.deviate(x.index, logleaves.EpochPath(e.Number), "the entries that the leaf describes", err.Error())
		return nil
	}
	for i := range entries {
		if entries[i].Index > a.index {
			a.index = entries[i].Index
			a.receipts.checkAgainstEntry(a, x.index, &entries[i])
			a.recordTransfers(x.index, &entries[i])
		}
	}
	return nil
}

// withheldEpoch is an epoch whose entries are not in the log's directory. `at` is the index of the epoch's leaf.
type withheldEpoch struct{ number, at uint64 }

// publishedMeanwhile reports whether the first missing epoch file has appeared since the audit tried to read it. If so,
// the farm is still publishing, and the gap does not mean that a file was removed. The caller then treats the later
// epochs as unpublished too, and leaves them to the next audit.
func (a *auditor) publishedMeanwhile(ctx context.Context) bool {
	if len(a.withheld) == 0 {
		return false
	}
	_, err := a.src.Read(ctx, logleaves.EpochPath(a.withheld[0].number), logleaves.MaxEpochBytes)
	return err == nil
}

// reportWithheldEpochs reports a violation for each epoch in a.withheld. Call it when a later epoch's entries are found: the farm
// publishes epochs in order, so the earlier files should exist.
func (a *auditor) reportWithheldEpochs() {
	for _, w := range a.withheld {
		a.report.deviate(w.at, logleaves.EpochPath(w.number), "a file with the epoch's entries (later epochs are already published)", "no such file")
		a.report.Stopped = fmt.Sprintf("at epoch %d, whose entries are missing", w.number)
		a.ledgerSpoiled = true
	}
	a.withheld = nil
}

// checkBuildWithoutReplay checks the transcript and the certificate of a build that has no result.
func (a *auditor) checkBuildWithoutReplay(ctx context.Context, x *leaf) error {
	b := x.of.Build
	path := logleaves.TranscriptPath(raftfsm.ID(b.Transcript))
	raw, err := a.read(ctx, path, tlog.MaxFileBytes)
	if want, got, ok := missingFileDeviation(err); ok {
		a.report.deviate(x.index, path, want, got)
		return nil
	}
	if err != nil {
		return err
	}
	t, err := build.ReadTranscript(raw, raftfsm.ID(b.Transcript))
	if err != nil {
		a.report.deviate(x.index, path, "a transcript whose digest matches the file name", err.Error())
		return nil
	}
	if t.Build.ID != raftfsm.ID(b.Build) || t.Build.Verdict.String() != b.Verdict {
		a.report.deviate(x.index, "build", fmt.Sprintf("%x, %v", t.Build.ID, t.Build.Verdict), b.Build.String()+", "+b.Verdict)
	}
	c := build.Certificate{}
	for _, digest := range b.Certificate.Transcripts {
		c.Transcripts = append(c.Transcripts, raftfsm.ID(digest))
	}
	if _, err := hex.Decode(c.Signature[:], []byte(b.Certificate.Signature)[:min(len(b.Certificate.Signature), 2*len(c.Signature))]); err != nil || len(b.Certificate.Signature) != 2*len(c.Signature) {
		a.report.deviate(x.index, "certificate.signature", "48 bytes in hex", string(b.Certificate.Signature))
		return nil
	}
	a.verifyCertificate(x.index, raftfsm.ID(b.Transcript), t.GroupKey, &c)
	return nil
}

// groupKey returns the beacon's current public key. A handover replaces that key, and the log shows the handover's leaf before
// the replay can read the epoch's entries. So a key from such a leaf (a.handedTo) overrides the key in the replayed state.
// known is false if the entries that generated the first key are not published yet.
func (a *auditor) groupKey() (key beacon.GroupKey, known bool) {
	if n := len(a.handedTo); n > 0 {
		return a.handedTo[n-1], true
	}
	k := a.replay.State().Keys()
	return k.Group.Key, k.Done
}

// checkHandoverWithoutReplay checks a handover (a change of the beacon's key) that the replay did not reach. The old key must have
// signed the new key.
func (a *auditor) checkHandoverWithoutReplay(x *leaf) {
	before, after, err := x.of.Handover.Check(a.cluster)
	if key, known := a.groupKey(); err == nil && known && key != before {
		err = fmt.Errorf("the handover is signed by group key %x…, but the current group key is %x…", before[:8], key[:8])
	}
	if err != nil {
		a.report.deviate(x.index, "signature", "the old group's signature on the new key", err.Error())
		return
	}
	a.handedTo = append(a.handedTo, after)
}

// verifyCertificate verifies a build's certificate, which is the coordinators' joint signature on the build's transcript.
func (a *auditor) verifyCertificate(at uint64, transcript raftfsm.ID, began beacon.GroupKey, c *build.Certificate) {
	listed := false
	for _, digest := range c.Transcripts {
		listed = listed || digest == transcript
	}
	msg := beacon.Message(a.cluster, build.PurposeCertificate, build.CertificateSubject(c.Transcripts), 0)
	keys := a.certifiers(began)
	var err error
	switch {
	case !listed:
		err = errors.New("the certificate does not list the transcript")
	case len(keys) > 0:
		for _, key := range keys {
			if err = beacon.Verify(key, msg, beacon.Signature(c.Signature)); err == nil {
				break
			}
		}
	default:
		a.report.warn("the certificate of transcript %x… was not checked: the log entries that created the group key are not published yet", transcript[:8])
	}
	if err != nil {
		a.report.deviate(at, "certificate", "the coordinators' joint signature on the build's transcript", err.Error())
	}
}

// checkUnpublished checks the leaves after the last published epoch. If a build had settled by that epoch, the
// replay has the build's transcript, so the build's expected leaves can still be derived. Only the certificate
// cannot be derived, so its signature is verified instead. All other leaves get the checks that need no replay.
func (a *auditor) checkUnpublished(ctx context.Context, leaves []leaf) error {
	for len(leaves) > 0 {
		x := &leaves[0]
		w, awaited := a.waitingBuildOf(x)
		if !awaited {
			if err := a.checkWithoutReplay(ctx, leaves[:1]); err != nil {
				return err
			}
			leaves = leaves[1:]
			continue
		}
		item, err := a.pendingItem(ctx, x, w)
		if err != nil {
			return err
		}
		n, err := a.slotCount(ctx, item)
		if err != nil {
			return err
		}
		n = min(n, len(leaves))
		if err := a.align(ctx, []raftfsm.Item{{Certified: item}}, leaves[:n]); err != nil {
			return err
		}
		leaves = leaves[n:]
	}
	return nil
}

// pendingItem returns the CertifiedItem for build w, which has settled in the replay but is certified only in unpublished entries.
// It takes the certificate from leaf x or from the build's summary file, and verifies it.
func (a *auditor) pendingItem(ctx context.Context, x *leaf, w raftfsm.TranscriptOf) (*raftfsm.CertifiedItem, error) {
	item := &raftfsm.CertifiedItem{Build: w.Build, Transcript: w.Digest}
	if b := x.of.Build; b != nil {
		for _, digest := range b.Certificate.Transcripts {
			item.Certificate.Transcripts = append(item.Certificate.Transcripts, raftfsm.ID(digest))
		}
		raw, _ := hex.DecodeString(string(b.Certificate.Signature)) // a signature of another length will not verify
		copy(item.Certificate.Signature[:], raw)
	} else {
		raw, err := a.read(ctx, logleaves.SummaryPath(w.Build), tlog.MaxFileBytes)
		if _, _, ok := missingFileDeviation(err); ok {
			return item, nil // certifiedBuild.check reports the missing file later
		}
		if err != nil {
			return nil, err
		}
		statement, _, err := attest.ReadEnvelope(raw)
		if err != nil {
			return item, nil
		}
		s, err := attest.ParseSummary(statement)
		if err != nil {
			return item, nil
		}
		item.Certificate = s.Certificate
	}
	t, err := build.ReadTranscript(a.transcripts[w.Digest], w.Digest)
	if err != nil {
		return item, nil // a.load reports the unreadable transcript
	}
	a.verifyCertificate(x.index, item.Transcript, t.GroupKey, &item.Certificate)
	return item, nil
}

// slotCount returns how many leaves the log must have for a certified build.
func (a *auditor) slotCount(ctx context.Context, item *raftfsm.CertifiedItem) (int, error) {
	raw := a.transcripts[item.Transcript]
	slots, err := a.slotsOf(ctx, []raftfsm.Item{{Certified: item}})
	a.transcripts[item.Transcript] = raw // a.slotsOf removed the transcript, but a.align still needs it
	return len(slots), err
}
