package check

import (
	"fmt"
	"slices"
	"time"

	"gavel/verify/policy"
)

// A signature made before its key was revoked stays valid (PROTOCOL 5.1). So an ordinary file still passes if a worker's key was revoked
// later. The report names the worker, and leaves it out of the count. A release is checked more strictly, because a key may have been stolen long before its
// revocation. A release fails if the builder's key is revoked, and a validator with a revoked key does not count.

// checkRevokedKeys adds a note for each worker that got a step's result and whose key was revoked. In a release, such a worker
// no longer counts as confirming the result.
func (q *inquiry) checkRevokedKeys() {
	said := map[string]bool{}
	q.report.farm = q.farm
	for _, s := range q.graph.steps {
		if s.fault != "" {
			continue
		}
		t := q.builds[s.Build].Transcript
		for i := range t.Build.Attempts {
			a := &t.Build.Attempts[i]
			worker, known := t.Party(a.Worker)
			counted := func(p policy.Party) bool { return p.Domain == a.Domain }
			if !known || !gotDeliveredResult(&t.Build, a, s.Row) || !slices.ContainsFunc(s.evidence.Agreed, counted) {
				continue
			}
			k := q.farm.Revocation(worker.Key)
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

// KeyRevoked reports whether the newest status list revokes a key (in PKIX DER), or a later key that replaced it by rotation.
func (r *Report) KeyRevoked(pkix []byte) bool { return r.farm != nil && r.farm.Revocation(pkix) != nil }

// refuseRevoked marks a release's step as faulty if a worker with a revoked key was its builder, or if too few
// confirmations remain without that worker.
func (s *step) refuseRevoked(worker, fact string) {
	switch {
	case s.fault != "":
	case worker == s.worker:
		s.fault = fact + ", and that worker built it"
	case s.assurance.Confirmations < ReleaseConfirmations:
		s.fault = fmt.Sprintf("%s, so that worker does not count. A release needs %d confirmations besides the first result, but this step has %d left", fact, ReleaseConfirmations, s.assurance.Confirmations)
	}
}
