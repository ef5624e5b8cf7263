package dossier

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/policy"
)

// Hold checks the report against a policy at the given time, and adds a failure for each broken rule. It also adds a failure if
// neither the user nor the policy names a farm or a builder to trust, because anybody can run a farm that meets every rule.
func (r *Report) Hold(p *policy.Policy, now time.Time) {
	e := r.evidence
	if !r.named && !p.NamesFarm() {
		r.Fail("the policy names no farm to trust: name the farm with --cluster or --genesis, or list its key in the policy's clusters")
	}
	e.NowMillis = now.UnixMilli()
	r.Violations = p.Check(&e)
	for _, v := range r.Violations {
		r.Fail("the policy's %s", v)
	}
	if len(r.Violations) == 0 {
		r.proven("every rule of the policy is met")
		r.FarmNamed = r.FarmNamed || p.NamesFarm()
	}
}

// evidence converts the check's findings to the input of a policy.
func (q *inquiry) evidence() policy.Evidence {
	// A key that the user named identifies the farm only if it signed the summary. A builder's key counts only without a summary.
	q.report.named = q.trust.Pinned || len(q.trust.Key) > 0 && (q.summary == nil || bytes.Equal(q.summary.PKIX, q.trust.Key))
	e := policy.Evidence{Simulated: q.report.Simulated, Warm: map[policy.Party]bool{}}
	// The build counts as logged only if the user confirmed the genesis, because the genesis lists the coordinators that sign the
	// log. The summary itself must be in the log: a logged provenance is not enough.
	if b, s := q.bundleAt, q.summaryAt; b != nil && s != nil && q.trust.Pinned {
		e.Logged, e.Cosigners, e.Witnesses = true, both(b.Cosigners, s.Cosigners), both(b.Witnesses, s.Witnesses)
	}
	// The transcript counts only if the group key comes from the user, or from a summary in the log that a majority cosigned.
	// Otherwise anybody with the cluster's key could invent a group key and certify a false transcript with it.
	e.Recomputed = q.recomputed && (len(q.trust.GroupKeys) > 0 || e.Logged)
	statement := q.recipe
	if q.summary == nil {
		if statement != nil {
			e.Agreed = []policy.Party{{Operator: statement.Builder.Operator, Key: keys.ID(q.bundle.PKIX)}}
			e.Warm[e.Agreed[0]] = statement.Warm
			e.Platform = statement.Platform
			addSourceAndDependencies(&e, statement)
		}
		return e
	}
	s := q.summary.Summary
	q.report.FarmNamed = q.trust.Genesis != nil && q.trust.Names(s.Cluster) || bytes.Equal(q.summary.PKIX, q.trust.Key)
	e.Summarised, e.ClusterKey, e.Verdict, e.DomainKind = true, keys.ID(q.summary.PKIX), s.Verdict.String(), s.DomainKind.String()
	e.Platform, e.WallMillis, e.Simulated = s.Platform, s.WallMillis, e.Simulated || s.Simulated
	e.Hosts = map[policy.Party]string{}
	for _, a := range s.Agreed {
		// The summary only claims that this party agreed. So party.Key is set only if the worker's own signature was verified.
		party := policy.Party{Domain: a.Domain, Operator: a.Operator}
		if key := q.signed[a.Worker]; key != nil {
			party.Key = keys.ID(key)
		}
		e.Agreed, e.Hosts[party], e.Warm[party] = append(e.Agreed, party), a.Host.String(), a.Warm
	}
	e.Expected = len(s.Expected)
	for _, x := range s.Expected {
		if x.Match {
			e.Matched++
		}
	}
	addSourceAndDependencies(&e, statement)
	return e
}

// addSourceAndDependencies copies the source and dependencies from the provenance r into e, because a summary has neither. r may be nil.
func addSourceAndDependencies(e *policy.Evidence, r *attest.Recipe) {
	if r == nil {
		return
	}
	e.Source, e.Stated = r.Source, true
	for _, d := range r.Dependencies {
		e.Dependencies = append(e.Dependencies, policy.Package{URL: d.URL, SHA256: d.Digest.SHA256})
	}
}

func both(a, b []string) (out []string) {
	for _, name := range a {
		if slices.Contains(b, name) {
			out = append(out, name)
		}
	}
	return out
}

// readRecipe returns a worker's provenance, or nil. It takes the bundle's own statement, or else any provenance that the
// summary lists. The choice does not matter, because all provenances of a build name the same action.
func (q *inquiry) readRecipe() *attest.Recipe {
	if q.bundle != nil && q.bundle.Summary == nil {
		if r, err := attest.ReadRecipe(q.files.Bundle, nil); err == nil { // openBundle has checked the signature
			return r
		}
	}
	if q.summary == nil {
		return nil
	}
	for _, raw := range q.files.Provenances {
		r, err := attest.ReadRecipe(raw, nil)
		if err != nil {
			continue
		}
		envelope, err := attest.Unbundled(raw)
		if err == nil && slices.Contains(q.summary.Summary.Inputs, sha256.Sum256(envelope)) {
			return r
		}
	}
	return nil
}
