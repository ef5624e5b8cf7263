package audit

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/evidence"
	"gavel/verify/keys"
	"gavel/verify/tlog"
)

// certified is a settled build with its files in the log's directory.
type certified struct {
	a          *auditor
	item       *raftfsm.CertifiedItem
	transcript *build.Transcript
	raw        []byte // the transcript that the replay made
	name       string

	content  *raftfsm.ID // digest of the delivered result's manifest
	manifest *build.Manifest
	// The summary as it is in its file; envelope is nil if there is no valid file.
	envelope, statement, signature []byte
	summary                        *attest.Summary
	faults                         []Deviation // found in files; the leaf is added later
}

func (c *certified) fault(field, want, got string) {
	c.faults = append(c.faults, Deviation{Field: field, Want: want, Got: got})
}

// announce tells a source that reads in batches which files load will read for these items.
func (a *auditor) announce(items []raftfsm.Item) {
	src, ok := a.src.(*tlog.Batching)
	if !ok {
		return
	}
	var paths []string
	for i := range items {
		c := items[i].Certified
		var t build.Transcript
		if c == nil || wire.Decode(a.transcripts[c.Transcript], &t) != nil {
			continue
		}
		paths = append(paths, evidence.TranscriptPath(c.Transcript))
		if content, _, ok := evidence.DeliveredManifest(&t.Build); ok {
			paths = append(paths, evidence.ManifestPath(content), evidence.SummaryPath(c.Build))
		}
	}
	src.Expect(paths)
}

// load reads the build's files. It collects their faults, which beside reports once the leaf's
// index is known.
func (c *certified) load(ctx context.Context) error {
	path := evidence.TranscriptPath(c.item.Transcript)
	raw, err := c.read(ctx, path)
	switch {
	case err != nil:
		return err
	case raw != nil && !bytes.Equal(raw, c.raw):
		c.fault(path, "the transcript whose digest is its name", fmt.Sprintf("%d bytes that hash to %x", len(raw), build.TranscriptDigest(raw)))
	}
	if content, _, ok := evidence.DeliveredManifest(&c.transcript.Build); ok {
		c.content = &content
	}
	if c.content == nil {
		return nil
	}
	if err := c.loadManifest(ctx); err != nil {
		return err
	}
	return c.loadSummary(ctx)
}

// read returns a file's content. It records a fault if the file is missing or too large.
func (c *certified) read(ctx context.Context, path string) ([]byte, error) {
	raw, err := c.a.read(ctx, path, tlog.MaxFileBytes)
	if want, got, ok := absent(err); ok {
		c.fault(path, want, got)
		return nil, nil
	}
	return raw, err
}

func (c *certified) loadManifest(ctx context.Context) error {
	path := evidence.ManifestPath(*c.content)
	raw, err := c.read(ctx, path)
	if err != nil || raw == nil {
		return err
	}
	m := new(build.Manifest)
	if got := hexOf(sha256.Sum256(raw)); got != hexOf(*c.content) {
		c.fault(path, "the manifest whose SHA-256 is its name", fmt.Sprintf("%d bytes with SHA-256 %s", len(raw), got))
		return nil
	}
	if err := wire.Decode(raw, m); err != nil {
		c.fault(path, "a canonical manifest", err.Error())
		return nil
	}
	c.manifest = m
	return nil
}

func (c *certified) loadSummary(ctx context.Context) error {
	path := evidence.SummaryPath(c.item.Build)
	raw, err := c.a.read(ctx, path, tlog.MaxFileBytes)
	if want, got, ok := absent(err); ok {
		if !errors.Is(err, fs.ErrNotExist) || !c.unstatable() {
			c.fault(path, want, got)
		}
		return nil
	}
	if err != nil {
		return err
	}
	statement, sig, err := attest.ReadEnvelope(raw)
	if err == nil {
		err = keys.Verify(c.a.clusterKey(), attest.Payload(statement), sig)
	}
	if err != nil {
		c.fault(path, "an envelope signed by the cluster's key", err.Error())
		return nil
	}
	c.envelope, c.statement, c.signature = raw, statement, sig
	if c.summary, err = attest.ParseSummary(statement); err != nil {
		c.fault(path, "a summary of the cluster", err.Error())
	}
	return nil
}

// beside reports the faults of the build's files and compares the summary with the build.
func (c *certified) beside(at uint64) {
	for _, f := range c.faults {
		c.a.report.deviate(at, f.Field, f.Want, f.Got)
	}
	if c.summary == nil || c.manifest == nil {
		return
	}
	of, err := evidence.NewCertified(c.item, c.transcript, c.manifest)
	if err != nil {
		c.a.report.deviate(at, evidence.ManifestPath(*c.content), "the delivered result", err.Error())
		return
	}
	of.Ends = c.summary.Ends // they count only with the digest that the manifest has
	logged := c.logged()
	if got := len(c.summary.Inputs); got != len(logged) {
		c.a.report.deviate(at, "predicate.inputAttestations", fmt.Sprintf("%d, one for each provenance", len(logged)), fmt.Sprint(got))
	}
	c.leftOut(at, len(logged))
	// The log cannot show whether two parts of the summary are true: the digests of unpublished
	// statements, and the reasons for leaving one out.
	want, err := of.Summary(c.summary.Inputs, c.summary.LeftOut).Statement()
	if err != nil {
		c.a.report.deviate(at, evidence.SummaryPath(c.item.Build), "a summary that can be written as a statement", err.Error())
		return
	}
	if !bytes.Equal(want, c.statement) {
		differing(want, c.statement, func(field, want, got string) { c.a.report.deviate(at, field, want, got) })
	}
}

// leftOut checks the list of workers that the summary leaves out: each must have agreed, and its
// reason must be the right one where the log shows it.
func (c *certified) leftOut(at uint64, logged int) {
	b := &c.transcript.Build
	agreeing := b.Agreeing()
	if len(agreeing) != logged+len(c.summary.LeftOut) {
		c.a.report.deviate(at, "predicate.gavel_left_out", fmt.Sprintf("of %d workers that agree, all but the %d with a provenance in the log", len(agreeing), logged), fmt.Sprint(len(c.summary.LeftOut)))
		return
	}
	next := 0
	for _, l := range c.summary.LeftOut {
		for next < len(agreeing) && b.Attempts[agreeing[next]].Worker != l.Worker {
			next++
		}
		if next == len(agreeing) {
			c.a.report.deviate(at, "predicate.gavel_left_out", "the workers that agree, in order", hexOf(l.Worker))
			return
		}
		attempt := &b.Attempts[agreeing[next]]
		next++
		want := ""
		if party, ok := c.transcript.Party(l.Worker); !ok || len(party.Key) == 0 {
			want = evidence.WhyNoAccount
		} else if len(attempt.Opening.Signature) == 0 {
			want = evidence.WhyUnsigned
		}
		signedBadly := l.Why == evidence.WhyForged || l.Why == evidence.WhyUnstated
		if want != "" && l.Why != want || want == "" && !signedBadly {
			c.a.report.deviate(at, "predicate.gavel_left_out why", want, l.Why)
		}
	}
}

// ecdsaHolds checks an ECDSA signature, for which the digest suffices. It accepts all other kinds.
func ecdsaHolds(r *attest.Record) bool {
	pub, err := keys.ParsePKIX(r.PKIX)
	if err != nil {
		return false
	}
	key, ok := pub.(*ecdsa.PublicKey)
	return !ok || ecdsa.VerifyASN1(key, r.Digest, r.Signature)
}
