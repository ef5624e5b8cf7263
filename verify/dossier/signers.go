package dossier

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// candidateKeys returns the public keys that may have signed the bundle: those of the workers that agreed on the result. The keys come
// from the transcript, which is not verified yet.
func (q *inquiry) candidateKeys() (out [][]byte) {
	var t build.Transcript
	if q.whole || wire.Decode(q.files.Transcript, &t) != nil {
		return nil
	}
	for _, i := range t.Build.Agreeing() {
		if p, ok := t.Party(t.Build.Attempts[i].Worker); ok {
			out = append(out, p.Key)
		}
	}
	return out
}

// maxTried limits how many keys are tried on a bundle that does not name its key. A forged transcript may list
// thousands of keys. Gavel's own bundles always name their key.
const maxTried = 64

// keysToTry returns the keys to try on a bundle: the key that the bundle names, or else the first maxTried candidates.
func keysToTry(candidates [][]byte, bundle []byte) [][]byte {
	if len(candidates) == 1 {
		return candidates
	}
	if id, ok := attest.Hint(bundle); ok {
		named := func(pkix []byte) bool { return keys.ID(pkix) == id }
		if i := slices.IndexFunc(candidates, named); i >= 0 {
			return candidates[i : i+1]
		}
	}
	return candidates[:min(len(candidates), maxTried)]
}

func (q *inquiry) statements() {
	if q.summary == nil {
		return
	}
	if b := q.bundle; b != nil && b != q.summary && len(q.report.Failures) == 0 { // openSummary checked that the summary lists the bundle
		q.signed = map[ID][]byte{keys.ID(b.PKIX): b.PKIX}
	}
	if q.record == nil {
		return
	}
	t, s := q.record.Transcript, q.summary.Summary
	all := t.Build.Agreeing()
	agreeing := map[[32]byte][]*build.Attempt{} // the agreeing attempts, by the id of the worker's key
	for _, i := range all {
		a := &t.Build.Attempts[i]
		if p, ok := t.Party(a.Worker); ok {
			agreeing[keys.ID(p.Key)] = append(agreeing[keys.ID(p.Key)], a)
		}
	}
	signed := map[ID][]byte{}
	bundles := q.files.Provenances
	if q.bundle != q.summary {
		bundles = append([][]byte{q.files.Bundle}, bundles...)
	}
	for i, raw := range bundles {
		if q.whole && (q.accepted < i || i == len(all)) { // stop at an invalid or surplus provenance: Farm.Check then fails the build
			break
		}
		id, _ := attest.Hint(raw)
		if len(agreeing[id]) == 0 {
			continue
		}
		p, _ := t.Party(agreeing[id][0].Worker)
		pub, err := keys.ParsePKIX(p.Key)
		if err != nil {
			continue
		}
		r, err := attest.VerifyBundle(raw, q.files.Artifact, pub)
		if err != nil || r.Predicate != attest.PredicateSLSA || r.InvocationID != hex.EncodeToString(t.Build.ID[:]) {
			continue
		}
		envelope, err := attest.Envelope(r.Statement, r.Signature)
		own := func(a *build.Attempt) bool { return bytes.Equal(r.Signature, a.Opening.Signature) }
		if err == nil && slices.Contains(s.Inputs, sha256.Sum256(envelope)) && slices.ContainsFunc(agreeing[id], own) {
			signed[p.ID] = p.Key
			q.accepted++
		}
	}
	q.signed = signed
	if len(signed) > 0 {
		q.report.proven("%d of the %s this result signed a provenance for it", len(signed), plural.Of(len(all), "worker that got", "workers that got"))
	}
	if len(signed) < len(all) {
		q.report.notProven("that the other %s a provenance: their statements are missing", plural.Of(len(all)-len(signed), "worker signed", "workers signed"))
	}
}
