package audit

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// certifiedBuild holds a settled build, and the files about that build in the log's directory.
type certifiedBuild struct {
	a          *auditor
	item       *raftfsm.CertifiedItem
	transcript *build.Transcript
	raw        []byte // the encoded transcript, from the replay
	replayed   bool   // false if the build settled before the audited month, so that raw comes from a file
	name       string
	key        []byte // the cluster's public key at the time when the build was certified
	files      struct{ transcript, manifest, summary file }

	content  *raftfsm.ID // digest of the delivered result's manifest
	manifest *build.Manifest
	// These fields hold the contents of the summary file. envelope is nil if there is no valid file.
	envelope, statement, signature []byte
	summary                        *attest.Summary
	faults                         []Deviation // violations found in the files; the leaf's index is added later
}

func (c *certifiedBuild) fault(field, want, got string) {
	c.faults = append(c.faults, Deviation{Field: field, Want: want, Got: got})
}

// file holds a transcript, manifest or summary from the log's directory. err is set if the file could not be read.
type file struct {
	path string
	raw  []byte
	err  error
}

// newCertified returns the certifiedBuild for item. The build no longer waits for a certificate, so it leaves a.waiting and a.transcripts.
func (a *auditor) newCertified(item *raftfsm.CertifiedItem) *certifiedBuild {
	c := &certifiedBuild{a: a, item: item, raw: a.transcripts[item.Transcript], name: fmt.Sprintf("build %x", item.Build[:8]), key: a.clusterKey()}
	c.replayed = c.raw != nil
	delete(a.transcripts, item.Transcript)
	a.waiting = slices.DeleteFunc(a.waiting, func(w raftfsm.TranscriptOf) bool { return w.Digest == item.Transcript })
	return c
}

func (a *auditor) load(ctx context.Context, builds []*certifiedBuild) error {
	errs := make([]error, len(builds))
	for _, c := range builds {
		if c.raw == nil { // not replayed, because the build settled before the audited month; ReadTranscript verifies the file below
			var err error
			if c.raw, err = a.read(ctx, logleaves.TranscriptPath(c.item.Transcript), tlog.MaxFileBytes); err != nil {
				return fmt.Errorf("%w: reading the transcript of %s: %w", ErrUnusable, c.name, err)
			}
		}
	}
	inParallel(len(builds), func(i int) {
		builds[i].transcript, errs[i] = build.ReadTranscript(builds[i].raw, builds[i].item.Transcript)
	})
	var files []*file
	var paths []string
	need := func(f *file, path string) { f.path, files, paths = path, append(files, f), append(paths, path) }
	for i, c := range builds {
		if errs[i] != nil {
			return fmt.Errorf("%w: reading the replayed transcript of build %x: %w", ErrUnusable, c.item.Build, errs[i])
		}
		need(&c.files.transcript, logleaves.TranscriptPath(c.item.Transcript))
		if content, _, ok := logleaves.DeliveredManifest(&c.transcript.Build); ok {
			c.content = &content
			need(&c.files.manifest, logleaves.ManifestPath(content))
			need(&c.files.summary, logleaves.SummaryPath(c.item.Build))
		}
	}
	if src, ok := a.src.(*tlog.Batching); ok {
		src.Expect(paths)
	}
	for _, f := range files {
		f.raw, f.err = a.read(ctx, f.path, tlog.MaxFileBytes)
		if _, _, ok := missingFileDeviation(f.err); f.err != nil && !ok {
			return f.err
		}
	}
	return nil
}

// check collects the faults in the build's files. reportFileFaults reports them later, when the leaf's index is known.
func (c *certifiedBuild) check() {
	if f := c.files.transcript; c.requireFile(f) && !bytes.Equal(f.raw, c.raw) {
		c.fault(f.path, "a transcript whose digest matches the file name", fmt.Sprintf("%d bytes that hash to %x", len(f.raw), build.TranscriptDigest(f.raw)))
	}
	if c.content == nil {
		return
	}
	if f := c.files.manifest; c.requireFile(f) {
		c.checkManifest(f.path, f.raw)
	}
	if f := c.files.summary; !(errors.Is(f.err, fs.ErrNotExist) && c.cannotBeSummarised()) && c.requireFile(f) {
		c.checkEnvelope(f.path, f.raw)
	}
	if c.summary != nil && c.manifest != nil {
		c.checkSummary()
	}
}

// requireFile reports whether f is present. It records a fault if the file is missing or too large.
func (c *certifiedBuild) requireFile(f file) bool {
	want, got, none := missingFileDeviation(f.err)
	if none {
		c.fault(f.path, want, got)
	}
	return !none
}

func (c *certifiedBuild) checkManifest(path string, raw []byte) {
	m := new(build.Manifest)
	if got := hexOf(sha256.Sum256(raw)); got != hexOf(*c.content) {
		c.fault(path, "a manifest whose SHA-256 matches the file name", fmt.Sprintf("%d bytes with SHA-256 %s", len(raw), got))
		return
	}
	if err := wire.Decode(raw, m); err != nil {
		c.fault(path, "a canonical manifest", err.Error())
		return
	}
	c.manifest = m
}

func (c *certifiedBuild) checkEnvelope(path string, raw []byte) {
	statement, sig, err := attest.ReadEnvelope(raw)
	if err == nil {
		err = keys.Verify(c.key, attest.Payload(statement), sig)
	}
	if err != nil {
		c.fault(path, "an envelope signed by the cluster's key", err.Error())
		return
	}
	c.envelope, c.statement, c.signature = raw, statement, sig
	if c.summary, err = attest.ParseSummary(statement); err != nil {
		c.fault(path, "a verification summary by the cluster", err.Error())
	}
}

// reportFileFaults reports the faults in the build's files as violations at the leaf with index `at`.
func (c *certifiedBuild) reportFileFaults(at uint64) {
	for _, f := range c.faults {
		c.a.report.deviate(at, f.Field, f.Want, f.Got)
	}
}

func (c *certifiedBuild) checkSummary() {
	of, err := logleaves.NewCertified(c.item, c.transcript, c.manifest)
	if err != nil {
		c.fault(logleaves.ManifestPath(*c.content), "the delivered result", err.Error())
		return
	}
	of.Ends = c.summary.Ends // safe to copy, because package logleaves checks Ends against the digest in the manifest
	logged := c.loggedAttempts()
	if got := len(c.summary.Inputs); got != len(logged) {
		c.fault("predicate.inputAttestations", fmt.Sprintf("%d (one for each provenance)", len(logged)), fmt.Sprint(got))
	}
	c.checkLeftOut(len(logged))
	// The log cannot confirm two parts of the summary: the digests of unpublished statements, and the
	// reasons why statements were left out. So copy both parts from the summary.
	want, err := of.Summary(c.summary.Inputs, c.summary.LeftOut).Statement()
	if err != nil {
		c.fault(logleaves.SummaryPath(c.item.Build), "a build from which a valid verification summary can be derived", err.Error())
		return
	}
	if !bytes.Equal(want, c.statement) {
		diffJSON(want, c.statement, c.fault)
	}
}

// checkLeftOut checks the summary's list of workers whose provenance is not in the log. Each listed worker must have agreed
// on the result. The reason given for each worker must be correct, as far as the log shows. logged is the number of
// provenances that the log must have.
func (c *certifiedBuild) checkLeftOut(logged int) {
	b := &c.transcript.Build
	agreeing := b.Agreeing()
	if len(agreeing) != logged+len(c.summary.LeftOut) {
		c.fault("predicate.gavel_left_out", fmt.Sprintf("the number of agreeing workers (%d) minus the number of logged provenances (%d)", len(agreeing), logged), fmt.Sprint(len(c.summary.LeftOut)))
		return
	}
	next := 0
	for _, l := range c.summary.LeftOut {
		for next < len(agreeing) && b.Attempts[agreeing[next]].Worker != l.Worker {
			next++
		}
		if next == len(agreeing) {
			c.fault("predicate.gavel_left_out", "only workers that agree on the result, in the transcript's order", hexOf(l.Worker))
			return
		}
		attempt := &b.Attempts[agreeing[next]]
		next++
		want := ""
		if party, ok := c.transcript.Party(l.Worker); !ok || len(party.Key) == 0 {
			want = logleaves.WhyNoAccount
		} else if len(attempt.Opening.Signature) == 0 {
			want = logleaves.WhyUnsigned
		}
		signedBadly := l.Why == logleaves.WhyForged || l.Why == logleaves.WhyUnstated
		if want != "" && l.Why != want || want == "" && !signedBadly {
			c.fault("predicate.gavel_left_out why", want, l.Why)
		}
	}
}

// signatureMayBeValid reports whether r's signature is valid, as far as the digest alone can show. An ECDSA signature is verified.
// An Ed25519 signature always passes, because verifying it needs the whole statement.
func signatureMayBeValid(r *attest.Record) bool {
	pub, err := keys.ParsePKIX(r.PKIX)
	if err != nil {
		return false
	}
	key, ok := pub.(*ecdsa.PublicKey)
	return !ok || ecdsa.VerifyASN1(key, r.Digest, r.Signature)
}
