package dossier

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/statusfile"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
	"gavel/verify/transcript"
)

// Files are the parts of a dossier. Only Bundle is required.
type Files struct {
	Artifact    [32]byte // SHA-256 of the file to check
	Bundle      []byte   // a Sigstore v0.3 bundle that holds a worker's provenance or the cluster's summary
	Summary     []byte   // the summary's bundle, if Bundle is a provenance
	Provenances [][]byte // the provenance bundles of the workers that ran the build
	Transcript  []byte   // canonical build.Transcript
	Manifest    []byte   // canonical build.Manifest of the delivered result
	Status      []byte   // a status list, as the log serves it
	// Ends holds candidates for the file FileEnds, which says how each action ended in a build with many actions. Only a
	// candidate with the attested digest is used.
	Ends [][]byte
}

// ErrUnusable says that nothing could be checked. Either the bundle is unreadable, or the Trust is invalid or names no genesis
// and no key.
var ErrUnusable = errors.New("the attestation cannot be checked")

// inquiry holds the state of one call to Check.
type inquiry struct {
	files  *Files
	trust  *Trust
	bar    requirement.Bar
	report *Report

	members logleaves.Membership // the coordinators, according to the status list; unset without a genesis
	status  *logleaves.Status
	asOf    *tlog.Opened          // the status list's signed note, with its cosigners and their times
	cluster [][]byte              // the cluster's public keys: the one in the genesis, then its replacements from the verified status list
	revoked map[ID]*logleaves.Key // the keys that the status list revokes, by id
	bundle  *attest.Report
	summary *attest.Report
	record  *transcript.Report
	recipe  *attest.Recipe // a worker's provenance; may be nil
	// bundleAt and summaryAt are the positions of the bundle and the summary in the log; nil if not proven.
	bundleAt, summaryAt *Logged
	// signed holds, by id, the public key of each worker whose provenance was verified and is listed in the summary.
	signed map[ID][]byte
	// recomputed says that the transcript follows the rules and that the summary agrees with it.
	recomputed bool
	byRows     bool // true if the build is a shift that did not reproduce as a whole; only the file's row is then judged
	// withdrawal says when and why the result was withdrawn. It is empty if the result was valid at Trust.AsOf.
	withdrawal string
	// whole is true in Farm.Check, which checks a whole build instead of one file. A FAILED summary or a withdrawal is then not a
	// failure, because the caller judges each action with Build.Standing.
	whole    bool
	manifest *build.Manifest
	accepted int // number of provenances that passed the check
}

// Check compares the parts of a dossier with each other and with the trusted inputs in t. It lists contradictions in
// Report.Failures. It returns an error only if nothing could be checked, and that error wraps ErrUnusable.
// Check only says whether the evidence is genuine: [Request.Check] also demands that there is enough of it.
func Check(f *Files, t *Trust) (*Report, error) { return checkDossier(f, t, requirement.Bar{}, nil) }

// checkDossier is like Check. b is the bar to which the caller will hold the report. saved is the status list that came with the dossier, or nil. It only explains failures.
func checkDossier(f *Files, t *Trust, b requirement.Bar, saved []byte) (*Report, error) {
	q := &inquiry{files: f, trust: t, bar: b, report: &Report{bar: b, SHA256: hex.EncodeToString(f.Artifact[:]), Failures: []string{}}}
	if t.Genesis == nil && len(t.Key) == 0 {
		return nil, fmt.Errorf("%w: no trusted key is given: give the farm's genesis file or the signer's public key", ErrUnusable)
	}
	if err := t.usable(); err != nil {
		return nil, err
	}
	q.openStatus()
	opened := *q
	if err := q.checkParts(); err != nil {
		return nil, err
	}
	if q.report.Verified() || q.members.Rosters().LastRecovery() == nil {
		return q.report, nil
	}
	recovered := farmOf(opened)
	recovered.replaced, _ = OpenFarm(t, saved) // a missing or invalid list explains nothing
	recovered.explainLoss(q.report, func(former *Farm) *Report { return former.checkFile(f) })
	return q.report, nil
}

// checkFile checks the dossier of one file against f's status list.
func (f *Farm) checkFile(files *Files) *Report {
	q := f.opened
	q.files = files
	q.report = new(Report)
	q.whole = false
	if err := q.checkParts(); err != nil {
		q.report.Fail("%v", err)
	}
	return q.report
}

// checkParts checks all parts of a dossier except the status list, which is open already.
func (q *inquiry) checkParts() error {
	if err := q.openBundle(); err != nil {
		return err
	}
	if q.bundle == nil { // without a valid bundle the other parts say nothing about this file
		q.listNotProven()
		q.report.evidence = q.evidence()
		return nil
	}
	q.openSummary()
	q.recipe = q.readRecipe()
	q.bundleAt = q.inLog("the bundle's statement", q.bundle)
	q.summaryAt = q.bundleAt
	if q.summary != nil && q.summary != q.bundle {
		q.summaryAt = q.inLog("the summary", q.summary)
	}
	if q.report.Log = q.bundleAt; q.report.Log == nil {
		q.report.Log = q.summaryAt
	}
	if q.trust.WitnessQuorum > 0 && q.report.Log == nil && q.report.Verified() {
		q.report.Fail("the witnesses' signatures cannot be checked: that needs the farm's genesis and a bundle with its log entry")
	}
	q.checkTranscript()
	q.noteRequester()
	q.statements()
	q.checkStatusList()
	q.warnIfGuessable()
	q.computeAssurance()
	q.warnAboutTests()
	q.listNotProven()
	q.report.evidence = q.evidence()
	q.report.list(q.report.evidence.Dependencies)
	return nil
}

// openStatus reads the status list, if there is one. The list may be signed by the cluster's first key, or by a
// replacement that the list itself names. That is safe, because a majority of coordinators must sign the list too.
func (q *inquiry) openStatus() {
	g := q.trust.Genesis
	if g == nil {
		return
	}
	q.members, q.cluster = logleaves.Founders(g), [][]byte{g.ClusterKey}
	if len(q.files.Status) == 0 {
		return
	}
	members, trust, err := q.members.Accepting(q.trust.Recoveries...).OfStatus(q.files.Status)
	if err == nil {
		q.status, q.asOf, err = logleaves.OpenStatus(q.files.Status, trust, clusterKeys(g, claimedKeys(g, q.files.Status))...)
	}
	if err != nil {
		q.report.Fail("the status list: %v", err)
		return
	}
	q.members, q.cluster = members, clusterKeys(g, q.status)
	q.revoked = revokedKeys(q.status, q.trust.AsOf)
	if r := members.Rosters().LastRecovery(); r != nil {
		q.report.notProven("that the farm still has every record made after %s, such as a withdrawal: the disaster recovery %x, which you accepted, may have dropped some", date(r.Recovery.KeptMillis/1000), r.ID(g.Digest()))
	} else if n := len(members.Rosters()); n > 0 {
		q.report.proven("roster %d of the coordinators is authentic: from the genesis on, a majority of each roster signed the next roster", n)
	}
}

// claimedKeys extracts the latest changes of the cluster's key from a status list that is not verified yet.
func claimedKeys(g *raftfsm.Genesis, status []byte) *logleaves.Status {
	s := new(logleaves.Status)
	if f, err := statusfile.Split(status); err == nil {
		for leaf, entry := range f.Events(fmt.Sprintf(`{"account":"%x"`, build.ClusterKeyID(g.Digest()))) {
			s.Events = append(s.Events[max(0, len(s.Events)+1-maxTried):], logleaves.Event{Leaf: leaf, Entry: entry})
		}
	}
	return s
}

// clusterKeys returns the cluster's key from the genesis, followed by the replacements that a status list names.
func clusterKeys(g *raftfsm.Genesis, s *logleaves.Status) [][]byte {
	out := [][]byte{g.ClusterKey}
	events, _ := s.KeyEvents(build.ClusterKeyID(g.Digest()))
	for _, e := range events {
		if key, err := hex.DecodeString(string(e.NewKey)); err == nil && len(key) > 0 {
			out = append(out, key)
		}
	}
	return out
}

// openBundle checks the bundle's own signature and subject.
func (q *inquiry) openBundle() error {
	candidates := [][]byte{q.trust.Key}
	if len(q.trust.Key) == 0 {
		candidates = slices.Concat(q.cluster, q.candidateKeys())
	}
	var err error
	for _, pkix := range keysToTry(candidates, q.files.Bundle) {
		pub, parseErr := keys.ParsePKIX(pkix)
		if parseErr != nil {
			return fmt.Errorf("%w: the signer's key: %w", ErrUnusable, parseErr)
		}
		if q.bundle, err = q.verifyBundle(q.files.Bundle, pub); err == nil {
			break
		}
		if !errors.Is(err, attest.ErrSignature) {
			break
		}
	}
	switch {
	case errors.Is(err, attest.ErrBundle):
		return fmt.Errorf("%w: %w", ErrUnusable, err)
	case errors.Is(err, attest.ErrSignature) && len(q.trust.Key) == 0:
		q.bundle = nil
		q.report.failAs(checkfailure.UnknownSigner, "the bundle is not signed by any of the %d keys listed in the genesis and the transcript, or its payload or signature were changed. If the farm has replaced a key, get a newer status list", len(candidates))
		return nil
	case err != nil:
		q.bundle = nil
		q.report.Fail("%v", err)
		return nil
	}
	b := q.bundle
	// Only a cluster key may sign a summary. Without a genesis these keys are unknown, so the key that the user named is accepted.
	if b.Summary != nil && q.trust.Genesis != nil && !q.isClusterKey(b.PKIX) {
		q.bundle = nil
		q.report.Fail("the bundle is a summary, but its signing key %s is not the cluster's. If the farm has replaced its key, get a newer status list", keys.Fingerprint(keys.ID(b.PKIX)))
		return nil
	}
	q.report.Bundle = b
	q.report.Subjects, q.report.Simulated = b.Subjects, b.Simulated
	q.report.Proven = append(q.report.Proven, b.Proven...)
	q.report.Claimed = append(q.report.Claimed, b.Claimed...)
	q.checkSummaryResult(b)
	return nil
}

func (q *inquiry) isClusterKey(pkix []byte) bool {
	return slices.ContainsFunc(q.cluster, func(key []byte) bool { return bytes.Equal(key, pkix) })
}

// openSummary sets q.summary. If the bundle is a provenance, it verifies the separate summary and checks that it lists the provenance.
func (q *inquiry) openSummary() {
	if q.bundle != nil && q.bundle.Summary != nil {
		q.summary = q.bundle
	} else if len(q.files.Summary) > 0 {
		var err error
		for _, pkix := range q.cluster {
			pub, parseErr := keys.ParsePKIX(pkix)
			if parseErr != nil {
				continue
			}
			if q.summary, err = q.verifyBundle(q.files.Summary, pub); err == nil {
				break
			}
		}
		switch {
		case err != nil:
			q.summary = nil
			q.report.Fail("the summary: %v", err)
		case q.summary != nil:
			q.report.Claimed = append(q.report.Claimed, q.summary.Claimed...)
			q.report.proven("the cluster's key signed a summary about the same file")
			q.checkSummaryResult(q.summary)
		}
	}
	if q.summary == nil || q.summary.Summary == nil {
		q.summary = nil
		// Without a summary, only the builder's own clock gives the date, and that clock may be wrong.
		if as := q.trust.AsOf; !as.IsZero() && q.bundle != nil && q.bundle.Finished.After(as) {
			q.report.Fail("the statement did not exist yet on %s: it says that the build ended on %s", date(as.Unix()), date(q.bundle.Finished.Unix()))
		}
		if q.bundle != nil && len(q.trust.Key) == 0 && !q.isClusterKey(q.bundle.PKIX) {
			// The key was taken from the transcript, which anybody could have written.
			q.report.failAs(checkfailure.UnknownOwner, "the owner of the bundle's signing key %s is unknown: put the cluster's summary beside the bundle, or name the key with --key", keys.Fingerprint(keys.ID(q.bundle.PKIX)))
		}
		return
	}
	s := q.summary.Summary
	q.report.Build, q.report.Cluster = hex.EncodeToString(s.Build[:]), hex.EncodeToString(s.Cluster[:])
	q.report.Level, q.report.BuildVerdict = s.Level(), s.Verdict.String()
	if g := q.trust.Genesis; g != nil && ID(s.Cluster) != g.Digest() {
		q.report.Fail("the summary is for cluster %s, but the genesis is for cluster %x", shortid.Of(s.Cluster), g.Digest())
	}
	if q.bundle != nil && q.bundle != q.summary {
		envelope, err := attest.Envelope(q.bundle.Statement, q.bundle.Signature)
		if err != nil || !slices.Contains(s.Inputs, sha256.Sum256(envelope)) {
			q.report.Fail("the summary does not list this provenance among its inputs")
		} else {
			q.report.proven("the summary lists this provenance among its inputs")
		}
	}
}

// ID is the digest that identifies a build, a transcript or a cluster.
type ID = build.ID

func date(unix int64) string { return time.Unix(unix, 0).UTC().Format(time.RFC3339) }

// checkTranscript recomputes the build's draw and verdict from its transcript, and compares the summary with the transcript.
func (q *inquiry) checkTranscript() {
	if q.summary == nil {
		q.report.notProven("that anyone else ran the build and got the same file: the cluster's summary is missing")
		return
	}
	s := q.summary.Summary
	if len(q.files.Transcript) == 0 {
		q.report.notProven("that the draw was fair and the verdict follows from the commitments: the transcript %x is missing", s.Transcript)
		return
	}
	trust := transcript.Trust{GroupKeys: q.groupKeys(), Cluster: s.Cluster}
	if g := q.trust.Genesis; g != nil {
		trust.Founding = &transcript.Founding{Simulated: g.Simulated, Params: g.Params, Coordinators: g.Coordinators, Pools: g.Pools, Rosters: q.members.Rosters()}
	}
	if q.status != nil {
		trust.Keys = q.replacedKeys()
	}
	record, err := transcript.Judge(q.files.Transcript, s.Transcript, s.Certificate, trust)
	if err != nil {
		q.report.Fail("the transcript: %v", err)
		return
	}
	q.record = record
	for _, d := range record.Deviations {
		q.report.Fail("the transcript violates the rules in %v", d)
	}
	if len(record.Deviations) > 0 {
		return
	}
	q.report.Proven = append(q.report.Proven, record.Proven...)
	q.report.NotProven = append(q.report.NotProven, record.NotProven...)
	q.report.NotProven = append(q.report.NotProven, record.NotChecked...)
	f := &record.Facts
	q.report.Domains, q.report.Operators, q.report.DomainKind = f.Domains, f.Operators, f.DomainKind.String()
	q.report.Validators, q.report.Eligible, q.report.WallMillis, q.report.Simulated = f.Validators, f.Eligible, f.WallMillis, f.Simulated
	q.compareSummary(record.Transcript)
}

// noteRequester adds the requester's account and the build's command to the report.
func (q *inquiry) noteRequester() {
	if q.recomputed {
		t := q.record.Transcript
		if p, ok := t.Party(t.Build.Requester); ok {
			q.report.Account = p.Name
		}
		q.report.notProven("that the command and its variables are the project's: the account %q (%s) chose them", q.report.Account, shortid.Of(t.Build.Requester))
	}
	if r := q.recipe; r != nil && len(r.Argv) > 0 && r.Argv[0] != attest.ShiftCommand {
		var variables []string
		for _, v := range r.Env {
			variables = append(variables, v.Name+"="+v.Value)
		}
		q.report.claimed("the command was %q, with the variables %q", r.Argv, variables)
	}
}

// groupKeys returns the group keys that the user trusts, and their successors in the status list. If the user named no group
// key, groupKeys takes the summary's group key on trust.
func (q *inquiry) groupKeys() [][96]byte {
	s := q.summary.Summary
	switch {
	case len(q.trust.GroupKeys) == 0 && q.status != nil: // after the loss of a group key, its successor may have certified the build
		return q.members.GroupKeys(q.status, s.GroupKey)
	case len(q.trust.GroupKeys) == 0:
		return [][96]byte{s.GroupKey}
	case q.status == nil:
		return q.trust.GroupKeys
	}
	known := q.members.GroupKeys(q.status, q.trust.GroupKeys...)
	if slices.Contains(known, s.GroupKey) && !slices.Contains(q.trust.GroupKeys, s.GroupKey) {
		q.report.proven("the group key %x… is a successor of the trusted group key: each group key signed the next one", s.GroupKey[:8])
	}
	return known
}

// replacedKeys returns each account's replacement keys, according to the status list.
func (q *inquiry) replacedKeys() map[[32]byte][][]byte {
	out := map[[32]byte][][]byte{}
	for _, e := range q.status.Events {
		leaf, err := logleaves.Read(e.Entry)
		if err != nil || leaf.Key == nil || leaf.Key.NewKey == "" {
			continue
		}
		if key, err := hex.DecodeString(string(leaf.Key.NewKey)); err == nil {
			out[leaf.Key.Account] = append(out[leaf.Key.Account], key)
		}
	}
	return out
}

// compareSummary compares the summary with the transcript, because anybody with the cluster's key could sign a false
// summary.
func (q *inquiry) compareSummary(t *build.Transcript) {
	s := q.summary.Summary
	item := &raftfsm.CertifiedItem{Build: s.Build, Transcript: s.Transcript, Certificate: s.Certificate}
	m := q.manifest
	if m == nil && len(q.files.Manifest) > 0 {
		m = new(build.Manifest)
		if err := wire.Decode(q.files.Manifest, m); err != nil {
			q.report.Fail("the manifest: %v", err)
			return
		}
	}
	differs, err := logleaves.CompareSummary(s, item, t, m)
	if err != nil {
		q.report.Fail("the summary: %v", err)
		return
	}
	for _, d := range differs {
		q.report.Fail("the summary contradicts the transcript in %s", d)
	}
	if len(differs) > 0 {
		return
	}
	q.recomputed = true
	q.report.proven("the summary agrees with the transcript: %v, %s, %s, counted by %s name", s.Verdict, s.Level(), plural.Of(q.report.Domains, "party", "parties"), q.report.DomainKind)
	if m == nil {
		q.report.notProven("that the file is in the result that was agreed on: the manifest is missing, and only the cluster vouches for the summary's list of files")
	} else {
		q.report.proven("the file is in the result %x that was agreed on", s.Result[:8])
	}
	if len(q.trust.GroupKeys) == 0 {
		q.report.notProven("that the group key %x… belongs to the coordinators: the key was taken from the summary. To check all group keys since the genesis, run gavel audit", s.GroupKey[:8])
	}
}

// listNotProven adds the general limits of the check to the report, such as that the file may still be harmful.
func (q *inquiry) listNotProven() {
	if q.trust.Genesis != nil && !q.trust.Names(q.trust.Genesis.Digest()) {
		q.report.notProven("that the genesis belongs to the farm you mean: compare its cluster id %x with the id that you know", q.trust.Genesis.Digest())
	}
	if len(q.trust.Key) > 0 && q.trust.Genesis == nil {
		q.report.notProven("that the key belongs to the expected signer: this was not checked")
	}
	if q.bundle != nil && q.bundle.Predicate == attest.PredicateSLSA {
		q.report.notProven("that the provenance's claims about command, inputs and machine are true: run gavel rebuild to check them")
	}
	q.report.notProven("that the parties are independent of each other: only the farm says who owns the workers")
	q.report.notProven("that the file is harmless: a build that others reproduced can still contain harmful code")
}
