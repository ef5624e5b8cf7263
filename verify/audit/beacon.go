package audit

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// unverifiedEntry is a replayed entry whose beacon signatures are not verified yet. auditor.verifyBeaconSignatures
// verifies them in a batch.
type unverifiedEntry struct {
	at    uint64 // index of the log leaf for the epoch that contains the entry
	index uint64
	data  []byte
}

// verifyBeaconSignatures verifies the beacon signatures that the replay has so far accepted without a check. It does nothing until proveAt
// signatures have accumulated, unless `last` is true.
func (a *auditor) verifyBeaconSignatures(last bool) {
	if n := a.replay.Unproven(); n == 0 || n < proveAt && !last {
		return
	}
	parts := a.replay.Proofs(runtime.GOMAXPROCS(0))
	forged := make([][]raftfsm.ForgedBeacon, len(parts))
	inParallel(len(parts), func(i int) { forged[i] = parts[i]() })
	for _, f := range slices.Concat(forged...) {
		a.reportForgedSignature(f.Message, f.Signature, f.Err)
	}
	a.credit = nil
}

// reportForgedSignature finds the command that contained an invalid group signature, and reports a violation.
func (a *auditor) reportForgedSignature(msg []byte, sig beacon.Signature, why error) {
	for _, c := range a.credit {
		var batch build.Batch
		if wire.Decode(c.data, &batch) != nil {
			continue
		}
		for i := range batch.Commands {
			var p build.Beacon
			if m := &batch.Commands[i]; m.Type == build.TypeChallenge {
				var x build.Challenge
				if wire.Decode(m.Payload, &x) == nil && x.Certificate.Signature == sig {
					a.report.deviate(c.at, fmt.Sprintf("the certificate of the challenge in entry %d, command %d", c.index, i), "the group's signature", why.Error())
					return
				}
				continue
			}
			if batch.Commands[i].Type != build.TypeBeacon || wire.Decode(batch.Commands[i].Payload, &p) != nil {
				continue
			}
			if p.Signature == sig && bytes.Equal(beacon.Message(a.cluster, p.Purpose, p.Build, p.Round), msg) {
				a.report.deviate(c.at, fmt.Sprintf("entry %d command %d (beacon) signature", c.index, i),
					fmt.Sprintf("the group's signature for %s of %x, round %d", p.Purpose, p.Build[:8], p.Round), why.Error())
				return
			}
		}
	}
	a.report.deviateOutsideLeaves("beacon signature", fmt.Sprintf("the group's signature on %x", msg), why.Error())
}
