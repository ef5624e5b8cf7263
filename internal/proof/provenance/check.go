package provenance

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

// maxFileBytes limits the size of a file's provenance. A provenance contains one command, which takes at most a few
// MiB.
const maxFileBytes = 16 << 20

// Claims are the facts about a file that its provenance asserts, signed with the cluster's key.
type Claims struct {
	Step   lineage.Step // that made the file
	Action lineage.Sum  // of that step
	// Job is the CI job that built the file or got it from a cache, or nil. JobStep is the step through which the job got
	// the file, and may be a different run than Step.
	Job     *cirun.Run
	JobStep lineage.Step
	Cached  bool // the job got the file from a cache; else it ordered JobStep
	// KeyReplaced is true if the cluster has since replaced the signing key. The provenance does not show when it was
	// signed.
	KeyReplaced bool
}

// Check verifies a file's provenance, and returns its claims. The provenance must be signed with a key of the cluster
// that was not revoked. events must come from a status list that the caller has verified. The bundle must be in
// canonical form, so any changed byte fails the check.
func Check(bundle []byte, file lineage.Sum, g *raftfsm.Genesis, events []logleaves.Event) (*Claims, error) {
	r, replaced, err := verifyBundle(bundle, file, g, events)
	if err != nil {
		return nil, err
	}
	var s statement
	d := &s.Predicate.BuildDefinition
	if r.BuildType != FileType || json.Unmarshal(r.Statement, &s) != nil || d.Internal.Cluster != g.Digest() {
		return nil, errors.New("the file's provenance has the wrong build type or belongs to another farm")
	}
	c := &Claims{Step: lineage.Step{Build: d.Internal.Build, Row: d.Internal.Row}, Action: d.External.Action, KeyReplaced: replaced}
	if j := d.External.Job; j != nil {
		if j.Run == nil || !j.Fits() {
			return nil, errors.New("the file's provenance contains a malformed CI job record")
		}
		j.Run.Salt, j.Run.Account, j.Run.Payer = j.Salt, j.Account, j.Payer
		c.Job, c.JobStep, c.Cached = j.Run, lineage.Step{Build: j.Had.Build, Row: j.Had.Row}, j.Cached
	}
	return c, nil
}

// verifyBundle checks that a bundle is in canonical form, is about the given file, and is signed with a key of the cluster.
func verifyBundle(bundle []byte, file lineage.Sum, g *raftfsm.Genesis, events []logleaves.Event) (_ *attest.Report, keyReplaced bool, _ error) {
	if len(bundle) > maxFileBytes {
		return nil, false, fmt.Errorf("the file's provenance has %d bytes, but the limit is %d", len(bundle), maxFileBytes)
	}
	pkix, replaced, err := signerOf(bundle, g, events)
	if err != nil {
		return nil, false, fmt.Errorf("the file's provenance: %w", err)
	}
	public, err := keys.ParsePKIX(pkix)
	if err != nil {
		return nil, false, fmt.Errorf("the cluster's key: %w", err)
	}
	r, err := attest.VerifyBundle(bundle, file, public)
	if err != nil {
		return nil, false, fmt.Errorf("the file's provenance: %w", err)
	}
	if again, err := attest.Assemble(r.Statement, r.Signature, public); err != nil || !bytes.Equal(again, bundle) {
		return nil, false, errors.New("the file's provenance is not in the farm's format")
	}
	return r, replaced, nil
}

// signerOf returns the key of the cluster that a bundle names.
func signerOf(bundle []byte, g *raftfsm.Genesis, events []logleaves.Event) (pkix []byte, replaced bool, err error) {
	named, _ := attest.Hint(bundle)
	present := g.ClusterKey
	if keys.ID(present) == named {
		pkix = present
	}
	for _, e := range events {
		l, err := logleaves.Read(e.Entry)
		if err == nil {
			present, err = l.ClusterKeyAfter(present)
		}
		switch {
		case err != nil:
			return nil, false, fmt.Errorf("leaf %d: %w", e.Leaf, err)
		case pkix != nil && l.Key != nil && l.Key.Revoked && string(l.Key.OldKey) == hex.EncodeToString(pkix):
			return nil, false, fmt.Errorf("the key that signed it was revoked (leaf %d of the log): make the proof again", e.Leaf)
		case keys.ID(present) == named:
			pkix = present
		}
	}
	if pkix == nil {
		return nil, false, errors.New("no key of the cluster signed it")
	}
	return pkix, !bytes.Equal(pkix, present), nil
}

// Logged compares the CI job with b, the verified record of Step's build. proven is true if the log contains the job's
// claims, which means that a majority of the coordinators checked the job's token. Otherwise only the cluster's key
// vouches for the claims.
func (c *Claims) Logged(b *build.Build) (proven bool, err error) {
	if c.Job == nil || c.Cached || c.JobStep.Build != b.ID {
		return false, nil
	}
	if c.Job.Digest() != b.Job {
		return false, errors.New("the file's provenance and the log name different CI jobs")
	}
	return true, nil
}
