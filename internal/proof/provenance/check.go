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
	"gavel/verify/evidence"
	"gavel/verify/keys"
)

// maxFileBytes bounds the provenance of a file. It has one command, of at most a few MiB.
const maxFileBytes = 16 << 20

// Claims are what the holder of the cluster's key says about a file.
type Claims struct {
	Step   lineage.Step // that made the file
	Action lineage.Sum  // of that step
	// Job is the CI job that had the file, or nil. It had it through JobStep, which may be another run than Step.
	Job     *cirun.Run
	JobStep lineage.Step
	Cached  bool // the job got the file from a cache; else it ordered JobStep
	// KeyReplaced says that the signing key is no longer the cluster's. Nothing shows when it signed.
	KeyReplaced bool
}

// Check returns the claims of a file's provenance if a key of the cluster signed it, which was not revoked. events
// are those of a status list that the caller has verified. A bundle has one form, so every changed byte fails.
func Check(bundle []byte, file lineage.Sum, g *raftfsm.Genesis, events []evidence.Event) (*Claims, error) {
	r, replaced, err := open(bundle, file, g, events)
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

// open checks the form of a bundle, that it is about a file, and that a key of the cluster signed it.
func open(bundle []byte, file lineage.Sum, g *raftfsm.Genesis, events []evidence.Event) (_ *attest.Report, keyReplaced bool, _ error) {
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
func signerOf(bundle []byte, g *raftfsm.Genesis, events []evidence.Event) (pkix []byte, replaced bool, err error) {
	named, _ := attest.Hint(bundle)
	present := g.ClusterKey
	if keys.ID(present) == named {
		pkix = present
	}
	for _, e := range events {
		l, err := evidence.Read(e.Entry)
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

// Logged compares the job with the verified record of Step's build. proven says that the log has the job's claims, so
// that a majority of the coordinators checked its token. Otherwise they rest on the cluster's key.
func (c *Claims) Logged(b *build.Build) (proven bool, err error) {
	if c.Job == nil || c.Cached || c.JobStep.Build != b.ID {
		return false, nil
	}
	if c.Job.Digest() != b.Job {
		return false, errors.New("the file's provenance and the log name different CI jobs")
	}
	return true, nil
}
