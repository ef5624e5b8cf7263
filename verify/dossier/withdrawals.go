package dossier

import (
	"encoding/hex"
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/base/plural"
	"gavel/internal/proof/checkfailure"
	"gavel/raftfsm"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// checkSummaryResult adds a failure if the farm's summary was made after Trust.AsOf, or says FAILED.
//
// In a build with many actions, one action may pass although the summary says FAILED. So that decision is left to a
// later step in two cases. The first is that a whole build is checked, and not one file. The second is a build with
// many actions that was not reproducible, and for which no output digests were expected.
func (q *inquiry) checkSummaryResult(r *attest.Report) {
	if as := q.trust.AsOf; !as.IsZero() && r.Summary != nil && r.Summary.WallMillis > as.UnixMilli() {
		q.report.Fail("the summary did not exist yet on %s: its own date is %s", date(as.Unix()), date(r.Summary.WallMillis/1000))
	}
	if q.whole {
		return
	}
	if s := r.Summary; s != nil && s.Ends != "" && s.Verdict.Assured() == assurance.NotReproducible && len(s.Expected) == 0 {
		q.byRows = true
		return
	}
	q.refuseFailed(r)
}

func (q *inquiry) refuseFailed(r *attest.Report) {
	if r.Failed() {
		why := ""
		if r.Summary != nil {
			why = ": " + r.Summary.Shortcoming()
		}
		q.report.failAs(checkfailure.Disowned, "the summary is genuine and says FAILED: the farm delivered this file but does not vouch for it%s", why)
	}
}

// checkStatusList adds to the report whether the result was withdrawn or a signer's key was revoked.
func (q *inquiry) checkStatusList() {
	if q.status == nil {
		q.report.notProven("that the result was not withdrawn and no signing key was revoked: no status list was given")
		return
	}
	when := q.asOf
	until, dated := q.statusTime()
	as := q.trust.AsOf
	stands := func(wallMillis int64) bool { return as.IsZero() || wallMillis <= as.UnixMilli() }
	switch {
	case !dated:
		q.report.notProven("the date of the status list: too few of its signatures say when they were made")
	case !as.IsZero() && as.Unix() > until:
		q.report.notProven("whether the result was withdrawn between %s, when the status list was signed, and %s", date(until), date(as.Unix()))
	}
	if q.summary != nil {
		id := q.summary.Summary.Build
		w, leaf, ok := q.status.Withdrawn(id)
		switch {
		case ok && stands(w.WallMillis):
			q.withdrawal = fmt.Sprintf("was withdrawn on %s (leaf %d of the log), because challenge %s found another result: %s", date(w.WallMillis/1000), leaf, w.Challenge, w.Reason)
			if !q.whole {
				q.report.failAs(checkfailure.Disowned, "the result %s", q.withdrawal)
			}
		case ok:
			q.report.claimed("the result was withdrawn later, on %s (leaf %d of the log)", date(w.WallMillis/1000), leaf)
		case !dated:
			q.report.proven("no withdrawal is known in the first %d leaves of the log: %s signed the status list", q.status.Size, plural.Count(len(when.Cosigners), "coordinator"))
		default:
			q.report.proven("no withdrawal is known as of %s: %s signed the status list of %d leaves", date(until), plural.Count(len(when.Cosigners), "coordinator"), q.status.Size)
		}
	}
	q.checkRevocations(stands)
}

// statusTime returns the date of the status list: the latest time T such that a majority of coordinators signed at T or later. A minority
// therefore cannot make an old list look newer by signing it again. dated is false if too few signatures have a time.
func (q *inquiry) statusTime() (unix int64, dated bool) {
	var times []int64
	for _, name := range q.asOf.Cosigners {
		if at, says := q.asOf.Times[name]; says {
			times = append(times, at)
		}
	}
	quorum := q.members.Trust(q.status.Size).Quorum
	if len(times) < quorum {
		return 0, false
	}
	slices.Sort(times)
	return times[len(times)-quorum], true
}

// checkRevocations reports a failure if a statement's key was revoked before the statement was logged, because somebody else may
// have signed the statement. A replaced cluster key counts as revoked. A replaced worker key does not.
func (q *inquiry) checkRevocations(stands func(wallMillis int64) bool) {
	for _, e := range q.status.Events {
		leaf, err := logleaves.Read(e.Entry)
		if err != nil || leaf.Key == nil || !leaf.Key.Revoked && leaf.Key.Role != raftfsm.RoleCluster {
			continue
		}
		k, became, why := leaf.Key, "replaced", ""
		if k.Revoked {
			became = "revoked"
		}
		if k.Reason != "" {
			why = ": " + k.Reason
		}
		for i, r := range []*attest.Report{q.bundle, q.summary} {
			what := []string{"the bundle", "the summary"}[i]
			if r == nil || i > 0 && r == q.bundle || hex.EncodeToString(r.PKIX) != string(k.OldKey) {
				continue
			}
			before := r.Log != nil && r.Log.Index < e.Leaf
			switch {
			case !stands(k.WallMillis):
				q.report.claimed("the key that signed %s was %s later, on %s%s", what, became, date(k.WallMillis/1000), why)
			case before:
				q.report.claimed("the key that signed %s was %s on %s, after the statement was logged (statement in leaf %d, key change in leaf %d)%s", what, became, date(k.WallMillis/1000), r.Log.Index, e.Leaf, why)
			default:
				q.report.Fail("the key that signed %s was %s on %s (leaf %d of the log), and the statement was not logged before then%s", what, became, date(k.WallMillis/1000), e.Leaf, why)
			}
		}
	}
}
