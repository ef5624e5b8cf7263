package dossier

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// inLog checks that a statement is in the log, under a checkpoint that a majority of coordinators signed. It returns
// the statement's position, or nil if that is not proven.
func (q *inquiry) inLog(what string, r *attest.Report) *Logged {
	switch {
	case r == nil:
		return nil
	case r.Log == nil:
		q.report.notProven("that %s is in the log: its bundle carries no log entry", what)
		return nil
	case q.trust.Genesis == nil:
		q.report.notProven("that %s is in the log: the farm's genesis is missing, so the checkpoint's signers are unknown", what)
		return nil
	}
	e := r.Log
	var opened *tlog.Opened
	var err error
	for _, key := range q.cluster {
		trust := q.members.Trust(e.Size)
		if q.status != nil {
			trust = logleaves.Unrevoked(trust, e.Size, q.status.Events)
		}
		trust.LogKey, trust.Witnesses, trust.WitnessQuorum = key, q.trust.Witnesses, q.trust.WitnessQuorum
		if opened, err = trust.Open(e.Checkpoint); err == nil {
			break
		}
	}
	if err != nil {
		q.report.Fail("the checkpoint for %s: %v", what, err)
		return nil
	}
	if opened.Size != e.Size || opened.Root != e.Root {
		q.report.Fail("the log entry of %s is for a tree of %d leaves, but its checkpoint is for another tree", what, e.Size)
		return nil
	}
	if err := tlog.VerifyInclusion(e.Index, e.Size, tlog.LeafHash(e.Body), e.Root, e.Proof); err != nil {
		q.report.Fail("the log's proof of %s: %v", what, err)
		return nil
	}
	at := &Logged{Leaf: e.Index, Size: e.Size, Cosigners: opened.Cosigners, Witnesses: opened.Witnesses, CosignedUnix: latest(opened)}
	q.report.proven("%s is leaf %d of %d of the log, under a checkpoint that %d of %s signed%s",
		what, e.Index, e.Size, len(opened.Cosigners), plural.Of(len(q.members.At(e.Size)), "coordinator", "coordinators"), witnessed(opened))
	if v := q.members.Version(e.Size); v < uint64(len(q.members.Rosters())) {
		q.report.notProven("that the present coordinators have %s in their log: roster %d signed its checkpoint, and the members have changed since", what, v)
	} else if g := q.trust.Genesis; v == 0 && len(g.Coordinators) == 1 && !g.Simulated {
		q.report.notProven("that no coordinator had joined the farm when %s was logged: the genesis lists only one coordinator. Name a recent status list with --status", what)
	}
	if len(q.trust.Witnesses) > 0 && len(opened.Witnesses) == 0 {
		q.report.notProven("that any witness saw %s in the log: none of the %d named witnesses cosigned its checkpoint, and no witness was required", what, len(q.trust.Witnesses))
	}
	if as := q.trust.AsOf; !as.IsZero() && at.CosignedUnix > as.Unix() {
		q.report.notProven("that %s was in the log on %s: its checkpoint was signed on %s", what, date(as.Unix()), date(at.CosignedUnix))
	}
	return at
}

func witnessed(o *tlog.Opened) string {
	if len(o.Witnesses) == 0 {
		return ""
	}
	return fmt.Sprintf(" and %d witnesses cosigned", len(o.Witnesses))
}

// latest returns the latest time at which a cosigner signed.
func latest(o *tlog.Opened) (unix int64) {
	for _, t := range o.Times { // map order does not affect the maximum
		unix = max(unix, t)
	}
	return unix
}
