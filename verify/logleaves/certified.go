package logleaves

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// Certified is a settled build that delivers a result. It contains all data from which the build's log leaves are
// derived, except the workers' provenance statements.
type Certified struct {
	Item       *raftfsm.CertifiedItem
	Transcript *build.Transcript // whose digest is Item.Transcript
	Manifest   *build.Manifest   // of the delivered result
	// Ends says how each action ended, if the build runs many actions. It is the content of the output file that
	// attest.EndsToRead names.
	Ends attest.Ends
}

// ErrManifest means that a manifest does not describe the build's delivered result.
var ErrManifest = errors.New("the manifest does not match the delivered result")

// NewCertified combines a certified item, its transcript and its manifest. It returns an error unless the manifest
// describes the build's delivered result.
func NewCertified(item *raftfsm.CertifiedItem, t *build.Transcript, m *build.Manifest) (*Certified, error) {
	if t.Build.ID != item.Build || !t.Build.Delivers {
		return nil, fmt.Errorf("deriving leaves: the transcript is for build %x (has a result: %t), want build %x with a result", t.Build.ID, t.Build.Delivers, item.Build)
	}
	if got := m.Summarise(); got.Digest() != t.Build.Delivered {
		return nil, fmt.Errorf("deriving leaves of build %x: %w", item.Build, ErrManifest)
	}
	return &Certified{Item: item, Transcript: t, Manifest: m}, nil
}

// DeliveredManifest returns the SHA-256 and the size in bytes of the manifest of a build's delivered result. ok is
// false if no worker agreed on a result.
func DeliveredManifest(b *build.Build) (content ID, manifestBytes uint64, ok bool) {
	for _, i := range b.Agreeing() {
		s := &b.Attempts[i].Opening.Summary
		return s.Content, s.ManifestBytes, true
	}
	return ID{}, 0, false
}

// Provenance is one worker's signed provenance statement about a build, with its envelope and log leaf.
type Provenance struct {
	Attempt              int // index in Build.Attempts
	Statement, Signature []byte
	Key                  []byte // the author's, PKIX DER
	Envelope, Leaf       []byte
}

// Summary returns the build's verification summary. inputs are the SHA-256 digests of the logged provenance envelopes,
// in order. leftOut lists the workers whose provenance is not logged.
func (c *Certified) Summary(inputs [][32]byte, leftOut []attest.LeftOut) *attest.Summary {
	t, b := c.Transcript, &c.Transcript.Build
	result := c.Manifest.Summarise()
	s := &attest.Summary{
		Form:    attest.FormUnder(b.Rules),
		Cluster: t.Cluster, Build: b.ID, Simulated: t.Simulated, WallMillis: t.WallMillis,
		Pool: t.Pool.Name, PolicySHA256: Policy(t), Platform: b.Terms.Platform,
		Verdict: b.Verdict, Validators: b.Terms.Validators, Domains: b.Domains, DomainKind: t.Pool.Domain,
		LeftOut: leftOut, Inputs: inputs,
		Status: result.Status, ExitCode: result.ExitCode, Signal: result.Signal, Result: b.Delivered, Manifest: result.Content,
		Subjects: attest.SubjectsOf(c.Manifest), GroupKey: t.GroupKey, Draws: b.Draws,
		Transcript: c.Item.Transcript, Certificate: c.Item.Certificate, Expected: Expected(b, c.Manifest),
	}
	if digest, ok := attest.ShiftEnds(s.Subjects); ok && b.Rules.Has(build.RuleFailedRowsLeftOut) {
		if s.Ends = attest.FindEnds(digest, []byte(c.Ends)); s.Ends != "" {
			s.Subjects = s.Ends.Kept(s.Subjects)
		}
	}
	if b.Rules.Has(build.RuleSaltedOutputs) {
		s.Guessable = attest.Guessable(c.Manifest, s.Ends)
	}
	if x := b.DeliveredAnnex(); x != nil {
		s.Tests = x.TestRuns()
	}
	for _, i := range b.Agreeing() {
		a := &b.Attempts[i]
		of := attest.Agreement{Domain: a.Domain, Worker: a.Worker, Warm: b.Warm(a)}
		if p, ok := t.Party(a.Worker); ok {
			of.Operator, of.Host = p.Operator, p.Host
		}
		s.Agreed = append(s.Agreed, of)
	}
	slices.SortFunc(s.Agreed, func(x, y attest.Agreement) int {
		if x.Domain != y.Domain {
			return bytes.Compare([]byte(x.Domain), []byte(y.Domain))
		}
		return wire.Compare32(x.Worker, y.Worker)
	})
	return s
}

// Policy returns the SHA-256 of the rules that applied to a build. It hashes the canonical encoding of the pool,
// followed by that of the parameters.
func Policy(t *build.Transcript) ID {
	return sha256.Sum256(append(wire.Encode(&t.Pool), wire.Encode(&t.Params)...))
}

// Expected returns the output digests that the build's terms expect, and says for each whether the manifest m matches
// it.
func Expected(b *build.Build, m *build.Manifest) []attest.Expectation {
	var out []attest.Expectation
	for _, e := range b.Terms.Expect {
		match := slices.ContainsFunc(m.Outputs, func(o build.Output) bool {
			return o.Path == e.Path && o.Type == build.OutputFile && o.Digest == e.Digest
		})
		out = append(out, attest.Expectation{Path: e.Path, SHA256: e.Digest, Match: match})
	}
	return out
}

// Leaves contains the log leaves of a certified build, and the signed statements that they record.
type Leaves struct {
	Provenances  []Provenance
	Summary      []byte // the VSA's statement
	Signature    []byte // the cluster's under it
	Envelope     []byte // the VSA's, as it is served
	SummaryLeaf  []byte
	LeftOut      []attest.LeftOut
	SummaryInput [][32]byte
}

// All returns all of the build's leaves, in the order in which they are logged.
func (l *Leaves) All() [][]byte {
	out := make([][]byte, 0, len(l.Provenances)+1)
	for i := range l.Provenances {
		out = append(out, l.Provenances[i].Leaf)
	}
	return append(out, l.SummaryLeaf)
}

// Statement is a callback that returns the provenance statement of the worker of a build's attempt, or an error if no
// statement can be made. If the statement has several forms, the callback asks `signed` which of them the worker signed.
type Statement func(attempt int, signed func(statement []byte) bool) (statement []byte, err error)

// Leaves derives a build's log leaves from its workers' provenance statements and from the summary, which it signs with
// sign. A worker whose signature is missing or invalid is left out, and is named in the summary. So is a worker for
// which `of` returns an error that wraps attest.ErrProvenance. Any other error aborts the derivation, which the caller
// should retry.
func (c *Certified) Leaves(of Statement, sign func(statement []byte) ([]byte, error), clusterKey []byte) (*Leaves, error) {
	out := &Leaves{}
	for _, i := range c.Transcript.Build.Agreeing() {
		a := &c.Transcript.Build.Attempts[i]
		p, why, err := c.provenance(i, of)
		if err != nil {
			return nil, err
		}
		if why != "" {
			out.LeftOut = append(out.LeftOut, attest.LeftOut{Worker: a.Worker, Why: why})
			continue
		}
		out.Provenances = append(out.Provenances, *p)
		out.SummaryInput = append(out.SummaryInput, sha256.Sum256(p.Envelope))
	}
	var err error
	if out.Summary, err = c.Summary(out.SummaryInput, out.LeftOut).Statement(); err != nil {
		return nil, fmt.Errorf("writing the summary of build %x: %w", c.Item.Build, err)
	}
	if out.Signature, err = sign(out.Summary); err != nil {
		return nil, fmt.Errorf("signing the summary of build %x: %w", c.Item.Build, err)
	}
	if out.Envelope, err = attest.Envelope(out.Summary, out.Signature); err != nil {
		return nil, err
	}
	out.SummaryLeaf, err = attest.Leaf(out.Summary, out.Signature, clusterKey)
	return out, err
}

// These are the reasons why a worker's provenance statement is left out of the log.
const (
	WhyUnsigned  = "it signed no statement"
	WhyUnstated  = "its result cannot be stated"
	WhyForged    = "its signature does not hold"
	WhyNoAccount = "its key is not known"
)

func (c *Certified) provenance(attempt int, of Statement) (p *Provenance, why string, err error) {
	a := &c.Transcript.Build.Attempts[attempt]
	party, ok := c.Transcript.Party(a.Worker)
	switch {
	case !ok || len(party.Key) == 0:
		return nil, WhyNoAccount, nil
	case len(a.Opening.Signature) == 0:
		return nil, WhyUnsigned, nil
	}
	var verified []byte // so that the signature is verified only once
	signed := func(statement []byte) bool {
		if verified == nil && keys.Verify(party.Key, attest.Payload(statement), a.Opening.Signature) == nil {
			verified = statement
		}
		return verified != nil && bytes.Equal(statement, verified)
	}
	statement, err := of(attempt, signed)
	if errors.Is(err, attest.ErrProvenance) {
		return nil, WhyUnstated, nil
	}
	if err != nil {
		return nil, "", fmt.Errorf("writing the provenance of build %x: %w", c.Item.Build, err)
	}
	if !signed(statement) {
		return nil, WhyForged, nil
	}
	p = &Provenance{Attempt: attempt, Statement: statement, Signature: a.Opening.Signature, Key: party.Key}
	if p.Envelope, err = attest.Envelope(statement, p.Signature); err != nil {
		return nil, "", err
	}
	p.Leaf, err = attest.Leaf(statement, p.Signature, p.Key)
	return p, "", err
}

// CompareSummary returns the fields in which a summary disagrees with the transcript and with m, the manifest of the
// delivered result. m may be nil. The fields that only the manifest determines are then not compared.
func CompareSummary(s *attest.Summary, item *raftfsm.CertifiedItem, t *build.Transcript, m *build.Manifest) ([]string, error) {
	c := &Certified{Item: item, Transcript: t, Manifest: m}
	if m != nil {
		var err error
		if c, err = NewCertified(item, t, m); err != nil {
			return nil, err
		}
	} else {
		c.Manifest = &build.Manifest{}
	}
	c.Ends = s.Ends // they count only with the digest that the manifest has
	want := c.Summary(s.Inputs, s.LeftOut)
	if m == nil {
		want.Status, want.ExitCode, want.Signal, want.Subjects, want.Ends = s.Status, s.ExitCode, s.Signal, s.Subjects, s.Ends
		agreeing := t.Build.Agreeing()
		if s.Ends != "" && want.Guessable != nil {
			want.Guessable = s.Guessable
		} else if len(agreeing) > 0 && t.Build.Attempts[agreeing[0]].Opening.Summary.OutputBytes > 0 {
			want.Guessable = nil
		}
		if content, _, ok := DeliveredManifest(&t.Build); ok {
			want.Manifest = content
		}
		for i := range want.Expected {
			if i < len(s.Expected) {
				want.Expected[i].Match = s.Expected[i].Match
			}
		}
	}
	return differences(want, s), nil
}
