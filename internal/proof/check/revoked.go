package check

import (
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/verify/evidence"
	"gavel/verify/policy"
)

// What a key signed before its revocation stands (PROTOCOL 5.1), so the proof of a file only names such a worker. But a
// key is revoked some time after it was stolen, so a release must not rest on it: the release fails if it is the
// builder's, and another worker with such a key is no confirmation.

// revocations returns the revoked keys by their hex, as of the date that the reader asks about.
func (q *inquiry) revocations() map[string]*evidence.Key {
	revoked := map[string]*evidence.Key{}
	for _, e := range q.farm.Status.Events {
		l, err := evidence.Read(e.Entry)
		if as := q.Trust.AsOf; err == nil && l.Key != nil && l.Key.Revoked && (as.IsZero() || l.Key.WallMillis <= as.UnixMilli()) {
			revoked[string(l.Key.OldKey)] = l.Key
		}
	}
	return revoked
}

// weighRevoked looks for revoked keys among the workers that got the results of the steps.
func (q *inquiry) weighRevoked() {
	revoked, said := q.revocations(), map[string]bool{}
	for _, s := range q.graph.steps {
		if s.fault != "" || len(revoked) == 0 {
			continue
		}
		t := q.builds[s.Build].Transcript
		for i := range t.Build.Attempts {
			a := &t.Build.Attempts[i]
			worker, known := t.Party(a.Worker)
			counted := func(p policy.Party) bool { return p.Domain == a.Domain }
			if !known || !gave(&t.Build, a, s.Row) || !slices.ContainsFunc(s.evidence.Agreed, counted) {
				continue
			}
			k := revoked[hex.EncodeToString(worker.Key)]
			if k == nil {
				continue
			}
			fact := fmt.Sprintf("the key of %s was revoked on %s (%s)", shown(worker.Name), time.UnixMilli(k.WallMillis).UTC().Format(time.RFC3339), quoted(k.Reason))
			if q.report.Release != nil || q.Tag != "" {
				s.evidence.Agreed = slices.DeleteFunc(slices.Clone(s.evidence.Agreed), counted)
				s.assurance.Confirmations = max(0, s.assurance.Confirmations-1)
				s.refuseRevoked(worker.Name, fact)
			}
			if !said[fact] {
				said[fact], q.report.Revoked = true, append(q.report.Revoked, fact)
			}
		}
	}
}

// refuseRevoked gives a step of a release a fault, if it rests on a worker whose key was revoked.
func (s *step) refuseRevoked(worker, fact string) {
	switch {
	case s.fault != "":
	case worker == s.worker:
		s.fault = fact + ", and that worker built it"
	case s.assurance.Confirmations < ReleaseConfirmations:
		s.fault = fmt.Sprintf("%s, so that worker does not count. A release needs %d workers beside the first, and %d remain", fact, ReleaseConfirmations, s.assurance.Confirmations)
	}
}
