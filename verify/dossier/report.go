package dossier

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/stepdemands"
	"gavel/verify/attest"
	"gavel/verify/policy"
)

// Report is the result of checking a dossier.
type Report struct {
	SHA256   string   `json:"sha256"` // the file's digest, in hex
	Subjects []string `json:"subjects"`
	Build    string   `json:"build,omitempty"`   // the build id, in hex
	Cluster  string   `json:"cluster,omitempty"` // the cluster id, in hex
	// FarmNamed says that the user has named this farm: by its id or genesis, by the key that signed its summary, or by a policy.
	FarmNamed bool `json:"farm_named"`
	// BuildVerdict is the farm's verdict on the build, such as agreed. The method Verdict gives the result of the check.
	BuildVerdict string `json:"build_verdict,omitempty"`
	Level        string `json:"level,omitempty"` // GAVEL_REPRODUCED_k, GAVEL_UNVERIFIED_SAMPLED, GAVEL_WARM or FAILED
	// Account names the requester, who submitted the build and chose its command. It is empty without a transcript.
	Account string `json:"account,omitempty"`
	// Domains is the number of independent parties that got this result. DomainKind says whether a party is an operator or
	// a machine. Operators is the number of distinct operators among the parties.
	Domains    int    `json:"domains"`
	DomainKind string `json:"domain_kind,omitempty"`
	Operators  int    `json:"operators"`
	Validators int    `json:"validators"` // number of validators requested
	Eligible   int    `json:"eligible"`   // number of parties from which the builder and its validators came
	Simulated  bool   `json:"simulated"`
	// Guessable says that the file's command produced no output bytes, so a validator could guess the result without building.
	Guessable bool `json:"guessable,omitempty"`
	// Assurance says how well the file was checked; nil if the bundle is invalid.
	Assurance *Assurance `json:"assurance,omitempty"`
	// Count is the number of machines and operators that vouch for the least verified step that was checked. It is nil if
	// the bundle is invalid.
	Count *Count `json:"count,omitempty"`
	// Dependencies are the packages from the build's lock files, according to the workers.
	Dependencies []Dependency `json:"dependencies,omitempty"`
	// Log is the statement's place in the log; nil if not proven.
	Log *Logged `json:"log,omitempty"`
	// Bundle is the result of checking only the bundle; nil if the bundle is invalid.
	Bundle *attest.Report `json:"-"`
	// BundleBytes is the content of the bundle file, if a Request read it.
	BundleBytes []byte `json:"-"`
	// WallMillis is when the build settled, in Unix milliseconds by the Raft leader's clock; 0 if unknown.
	WallMillis int64 `json:"wall_millis,string"`
	// Violations are the broken rules of a policy; Hold sets them.
	Violations   []policy.Violation `json:"violations,omitempty"`
	evidence     policy.Evidence
	bar          requirement.Bar
	ruling       stepdemands.Ruling // on the dossier's own build
	stepsCounted bool               // true if Count covers the steps that made the build's inputs
	compared     bool               // true if the build's inputs were compared with a commit
	claimCaveats []string           // of that comparison, for the first line
	trialAllowed bool               // true if the user accepts a trial farm of somebody else
	missingPart  string             // says which part of the dossier is missing
	named        bool               // true if the user said which farm or signer to trust, as a policy demands
	//lint:ignore U1000 package checkfailure reaches it through an interface
	failureKinds

	// Failures lists contradictions, broken rules, and then what the evidence lacks. If there is any, the file is not verified.
	Failures  []string `json:"failures"`
	Proven    []string `json:"proven"`
	Claimed   []string `json:"claimed"`
	NotProven []string `json:"not_proven"`
}

// failureKinds is an alias that keeps Report's embedded field private.
//
//lint:ignore U1000 as the field
type failureKinds = checkfailure.Kinds

// Dependency is a package among the inputs.
type Dependency struct {
	URL    string `json:"url"` // such as pkg:npm/left-pad@1.3.0
	SHA256 string `json:"sha256"`
}

// Logged is a statement's place in the log.
type Logged struct {
	Leaf      uint64   `json:"leaf,string"`
	Size      uint64   `json:"size,string"`
	Cosigners []string `json:"cosigners"`
	Witnesses []string `json:"witnesses"`
	// CosignedUnix is the latest signing time among the cosigners, by their own clocks.
	CosignedUnix int64 `json:"cosigned_unix,string"`
}

// Verdict is the result of a check: "verified", "unconfirmed" if the evidence is genuine but too little, or "failed".
// Its method Status returns the exit status of gavel verify.
type Verdict = requirement.Verdict

// Verdict returns the result of the check.
func (r *Report) Verdict() Verdict { return checkfailure.VerdictOf(r, r.Failures) }

// Verified reports whether the check found no failures, so that the file meets the request's bar.
func (r *Report) Verified() bool { return len(r.Failures) == 0 }

// Genuine reports whether nothing is wrong with the evidence, although it may be too little.
func (r *Report) Genuine() bool { return r.Verdict() != requirement.Failed }

// MarshalJSON encodes the report's fields, and its Verdict.
func (r *Report) MarshalJSON() ([]byte, error) {
	type fields Report
	return json.Marshal(struct {
		Verdict Verdict `json:"verdict"`
		*fields
	}{r.Verdict(), (*fields)(r)})
}

// Fail adds a failure that was found outside the dossier.
func (r *Report) Fail(format string, args ...any) { r.failAs(checkfailure.Other, format, args...) }

// failAs adds a failure to the report, and marks the failure with its kind.
func (r *Report) failAs(kind checkfailure.Kind, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Failures = checkfailure.Add(r, r.Failures, text)
	checkfailure.Mark(r, text, kind)
}

func (r *Report) proven(format string, args ...any) {
	r.Proven = append(r.Proven, fmt.Sprintf(format, args...))
}

func (r *Report) claimed(format string, args ...any) {
	r.Claimed = append(r.Claimed, fmt.Sprintf(format, args...))
}

func (r *Report) notProven(format string, args ...any) {
	r.NotProven = append(r.NotProven, fmt.Sprintf(format, args...))
}

func (r *Report) list(packages []policy.Package) {
	for _, p := range packages {
		r.Dependencies = append(r.Dependencies, Dependency{URL: p.URL, SHA256: hex.EncodeToString(p.SHA256[:])})
	}
	if n := len(packages); n == 1 {
		r.claimed("one package was among the inputs: %s", packages[0].URL)
	} else if n > 1 {
		r.claimed("%s among the inputs, from %s to %s (--json lists them)", plural.Of(n, "package was", "packages were"), packages[0].URL, packages[n-1].URL)
	}
}

// String formats the report as text.
func (r *Report) String() string {
	var b strings.Builder
	if count := r.Counted(); count != "" {
		b.WriteString("count: " + count + "\n")
	}
	for _, part := range []struct {
		title     string
		sentences []string
	}{{"FAILED", r.Failures}, {"proven", r.Proven}, {"claimed by the signers", r.Claimed}, {"not proven", r.NotProven}} {
		if len(part.sentences) == 0 {
			continue
		}
		_, _ = fmt.Fprintf(&b, "%s:\n", part.title)
		for _, s := range part.sentences {
			_, _ = fmt.Fprintf(&b, "  - %s\n", s)
		}
	}
	return b.String()
}
