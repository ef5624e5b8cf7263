package provenance

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	intoto "github.com/in-toto/attestation/go/v1"

	"gavel/internal/assurance"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// releaseSalt extracts the commit and the tag from the salt of a release job's action. Every version of the release
// recipe sets such a salt.
var releaseSalt = lazyregexp.New(`(?s)^gavel release \d+: .*, commit ([0-9a-f]{40}|[0-9a-f]{64}), tag ([^ ]+)$`)

type releaseStatement = slsa[releaseExternal, releaseInternal]

type releaseExternal struct {
	Commit string `json:"commit"`
	Tag    string `json:"tag"`
}

type releaseInternal struct {
	Cluster   logleaves.Hex `json:"cluster"`
	Simulated bool          `json:"simulated"`
	Jobs      []releaseJob  `json:"jobs"`
}

type releaseJob struct {
	Action        logleaves.Hex `json:"action"`
	Build         logleaves.Hex `json:"build"`
	Confirmations int           `json:"confirmations"`
}

// Release returns one statement about the files of a release's jobs. Other machines must have reproduced each job. The
// commit is the requester's claim, because the farm has no clone.
func Release(jobs []*Facts) ([]byte, error) {
	s := &releaseStatement{Type: intoto.StatementTypeUri, PredicateType: attest.PredicateSLSA}
	d := &s.Predicate.BuildDefinition
	depend := func(r resource) {
		if !slices.ContainsFunc(d.Dependencies, func(o resource) bool { return o.URI == r.URI && o.Digest["sha256"] == r.Digest["sha256"] }) {
			d.Dependencies = append(d.Dependencies, r)
		}
	}
	for i, f := range jobs {
		step, salt := Name(lineage.Step{Build: f.Of.Build, Row: f.Row}), releaseSalt.FindStringSubmatch(f.Salt)
		if salt == nil || f.Row != lineage.Alone || i > 0 && d.External != (releaseExternal{salt[1], salt[2]}) {
			return nil, fmt.Errorf("step %s is not a job of the same release", step)
		}
		if err := f.Assurance.Meets(assurance.Strict()); err != nil {
			return nil, fmt.Errorf("step %s: %w", step, err)
		} else if !f.Succeeded() {
			return nil, fmt.Errorf("step %s: its command failed", step)
		}
		d.External, d.Internal.Cluster, d.Internal.Simulated = releaseExternal{salt[1], salt[2]}, f.Of.Cluster, f.Of.Simulated
		d.Internal.Jobs = append(d.Internal.Jobs, releaseJob{f.Of.Action.SHA256, f.Of.Build, f.Assurance.Confirmations})
		depend(resource{Name: "source", Digest: map[string]string{"gitCommit": salt[1]}, Annotations: map[string]string{"claimedBy": "requester", "ref": "refs/tags/" + salt[2]}})
		if image, ok := strings.CutPrefix(f.Of.Platform, "sha256:"); ok {
			depend(resource{URI: "gavel:image", Digest: map[string]string{"sha256": image}})
		}
		for _, pkg := range f.Of.Dependencies {
			depend(resource{URI: pkg.URL, Digest: sha256Of(pkg.Digest.SHA256)})
		}
		for _, o := range f.Of.Result.Outputs {
			if o.Type == build.OutputFile {
				s.Subject = append(s.Subject, resource{Name: o.Path, Digest: sha256Of(o.Digest)})
			}
		}
		s.Predicate.RunDetails.Metadata.InvocationID = step
	}
	if len(s.Subject) == 0 {
		return nil, errors.New("the jobs made no file")
	}
	d.BuildType, s.Predicate.RunDetails.Builder.ID = ReleaseType, attest.FormStated.VerifierID(d.Internal.Cluster, d.Internal.Simulated)
	return s.bytes()
}

// ReleaseClaims are the facts that a release's statement asserts, signed with the cluster's key.
type ReleaseClaims struct {
	Commit, Tag string
	Builds      []build.ID
	Files       []string // the subjects' SHA-256 in hex
	PKIX        []byte   // of the key that signed
}

// CheckRelease verifies the statement about a release, in the same way as Check verifies a file's provenance. file is
// the digest of any file of the release.
func CheckRelease(bundle []byte, file lineage.Sum, g *raftfsm.Genesis, events []logleaves.Event) (*ReleaseClaims, error) {
	r, _, err := verifyBundle(bundle, file, g, events)
	if err != nil {
		return nil, err
	}
	var s releaseStatement
	d := &s.Predicate.BuildDefinition
	if r.BuildType != ReleaseType || json.Unmarshal(r.Statement, &s) != nil || d.Internal.Cluster != g.Digest() {
		return nil, errors.New("the statement is not about a release of this farm")
	}
	c := &ReleaseClaims{Commit: d.External.Commit, Tag: d.External.Tag, PKIX: r.PKIX}
	for _, subject := range s.Subject {
		c.Files = append(c.Files, subject.Digest["sha256"])
	}
	for _, j := range d.Internal.Jobs {
		c.Builds = append(c.Builds, j.Build)
	}
	return c, nil
}
