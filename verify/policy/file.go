package policy

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
	"gavel/raftfsm/build"
)

// ErrPolicy says that a file is not a valid policy. The error's text says which line to change.
var ErrPolicy = errors.New("not a usable policy")

// Type is the required value of "type" in a policy's file.
const Type = "gavel.policy/v1"

// Policy is a set of rules; Parse reads it from a file.
type Policy struct {
	MinValidators int // how many independent parties must have reproduced the result
	MinOperators  int // how many distinct operators must have produced the result
	DomainKind    string
	Images        []string
	Repositories  []string
	Dependencies  []Allowed  // the allowed packages; nil allows all, and an empty list allows none
	ToolInputs    []Input    // the files that a build tool may write or fetch itself; nil allows none, but allows all if Workflow is set
	Workflow      *Workflow  // the CI job that must have built a release, if the release has no recipe
	Builders      [][32]byte // the allowed worker keys, each as the SHA-256 of its PKIX DER
	Clusters      [][32]byte
	MaxAgeMillis  int64
	Verdicts      []string // the allowed verdicts; nil means defaultVerdicts
	Simulated     bool
	LogQuorum     int
	Witnesses     int
	Transcript    bool
	Expected      bool
	Cold          bool
	ReleaseFarms  []ReleaseFarm

	more []Policy // further policies that must be met; see All
}

func (p *Policy) verdicts() []string {
	if p.Verdicts == nil {
		return defaultVerdicts
	}
	return p.Verdicts
}

// knownVerdicts are the verdicts that deliver a result. defaultVerdicts are the verdicts that can pass --strict.
var knownVerdicts, defaultVerdicts = func() (known, strict []string) {
	for _, v := range []build.State{build.Agreed, build.Judged, build.Unsampled, build.NonDeterministic, build.EnvironmentDependent} {
		known = append(known, v.String())
		if (assurance.Assurance{Verdict: v.Assured(), Confirmations: 1}).Meets(assurance.Strict()) == nil {
			strict = append(strict, v.String())
		}
	}
	return known, strict
}()

// Parse reads a policy: a JSON object with the keys that docs/spec/CONFIGURATION.md lists, each at most once.
// Errors wrap ErrPolicy.
func Parse(raw []byte) (*Policy, error) {
	p, err := parse(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPolicy, err)
	}
	return p, nil
}

// policyFile holds the JSON of a policy file, before validation.
type policyFile struct {
	// Type is "gavel.policy/v1".
	Type string `json:"type"`
	// MinValidators is how many independent parties besides the builder must have got the same result. Workers that
	// share a machine count once, except on a trial farm that Simulated allows.
	MinValidators int `json:"min_validators"`
	// MinOperators is how many distinct operators must have got the result, including the builder's operator.
	MinOperators int `json:"min_operators"`
	// DomainKind is what counts as one party: "operator" or "machine".
	DomainKind string `json:"domain_kind"`
	// Images are the images in which the build may have run: "sha256:…", or "host" for a build without an image.
	Images []string `json:"images"`
	// Repositories are the URLs of the repositories that the build's source may come from (gavel submit --source).
	Repositories []string `json:"repositories"`
	// Dependencies are the package URLs that the build's lock files may name. An empty list allows no package.
	Dependencies []string `json:"dependencies"`
	// ToolInputs are the input files that a build tool may write or fetch itself, given as path patterns, digests, or both. By
	// default none is allowed, or all if release_workflow is set. An entry with a digest also explains any other input that no step
	// of the proof made.
	ToolInputs []string `json:"tool_inputs"`
	// Builders are the allowed workers' key digests, as "SHA256:…" or hex. A party counts only if the evidence includes its
	// signature with one of these keys.
	Builders []string `json:"builders"`
	// Clusters are the allowed clusters' key digests. One of these keys must have signed the verification summary.
	Clusters []string `json:"clusters"`
	// ReleaseFarms are farms that must all have built a release (gavel verify --release), each with its own proof. They replace the
	// farm that the commit names. Write "CLUSTER", or "CLUSTER/ACCOUNT" to replace the account that the commit names too.
	ReleaseFarms []string `json:"release_farms"`
	// MaxAge is how old the build may be by the clock of the cluster's leader, such as "30d" or "12h".
	MaxAge string `json:"max_age"`
	// Verdicts are the allowed verdicts; "agreed" and "judged" unless set.
	Verdicts []string `json:"verdicts"`
	// Simulated allows trial farms, whose workers all run on one machine. Each of their workers then counts as a machine.
	Simulated bool `json:"simulated"`
	// LogQuorum is how many coordinators must have cosigned the log's checkpoint.
	LogQuorum int `json:"log_quorum"`
	// Witnesses is how many witnesses must have cosigned the checkpoint.
	Witnesses int `json:"witnesses"`
	// Transcript demands that the draw and the verdict are recomputed from the transcript. The group key must come from the user,
	// or from a summary that is in the log.
	Transcript bool `json:"transcript"`
	// Expected demands that the result matches digests that somebody else published (gavel submit --expect).
	Expected bool `json:"expected"`
	// Cold counts only parties that built without a warm directory, and demands at least one.
	Cold bool `json:"cold"`
	// ReleaseRepository is the URL of the repository whose CI job must have built the file with Bazel (gavel verify --release).
	ReleaseRepository string `json:"release_repository"`
	// ReleaseRef is the pattern of the tags for which the release's CI job may run, such as "refs/tags/v*".
	ReleaseRef string `json:"release_ref"`
	// ReleaseWorkflow is the path of the CI job's workflow file, such as ".github/workflows/release.yml".
	ReleaseWorkflow string `json:"release_workflow"`
}

func parse(raw []byte) (*Policy, error) {
	if len(raw) > MaxFileBytes {
		return nil, fmt.Errorf("the file has %d bytes, but the limit is %d", len(raw), MaxFileBytes)
	}
	var f policyFile
	// Null values and keys in the wrong case are refused, because a rule could be silently ignored.
	lines, err := userinput.JSON(raw, &f, userinput.Options{ExactCase: true, NoNull: true})
	if err != nil {
		return nil, err
	}
	if f.Type != Type {
		return nil, fmt.Errorf("its type is %q, but a policy file must have \"type\": %q", f.Type, Type)
	}
	p, err := f.policy(func(key string) bool { return lines[key] > 0 })
	if err != nil {
		return nil, lines.Place(err)
	}
	return p, nil
}

// policy validates the rules that the file sets, and returns them as a Policy.
func (f *policyFile) policy(given func(key string) bool) (p *Policy, err error) {
	p = &Policy{
		MinValidators: f.MinValidators, MinOperators: f.MinOperators, DomainKind: f.DomainKind, Images: f.Images, Repositories: f.Repositories,
		Verdicts: f.Verdicts, Simulated: f.Simulated, LogQuorum: f.LogQuorum, Witnesses: f.Witnesses, Transcript: f.Transcript, Expected: f.Expected, Cold: f.Cold,
	}
	// A value from a fixed set, such as a verdict, may be written in upper case.
	p.DomainKind = userinput.Word(p.DomainKind)
	for i := range p.Verdicts {
		p.Verdicts[i] = userinput.Word(p.Verdicts[i])
	}
	if given("builders") {
		if p.Builders, err = keyIDs("builders", f.Builders); err != nil {
			return nil, err
		}
	}
	if given("release_repository") || given("release_ref") || given("release_workflow") {
		if p.Workflow, err = f.workflow(); err != nil {
			return nil, err
		}
	}
	if given("dependencies") {
		if p.Dependencies, err = parseAllowed(f.Dependencies); err != nil {
			return nil, err
		}
	}
	if p.ToolInputs, err = parseInputs(f.ToolInputs); err != nil {
		return nil, err
	}
	if given("clusters") {
		if p.Clusters, err = keyIDs("clusters", f.Clusters); err != nil {
			return nil, err
		}
	}
	if given("release_farms") {
		if p.ReleaseFarms, err = parseReleaseFarms(f.ReleaseFarms); err != nil {
			return nil, err
		}
	}
	if given("max_age") {
		if p.MaxAgeMillis, err = parseAge(f.MaxAge); err != nil {
			return nil, err
		}
	}
	return p, p.validate(given)
}

// keyIDs parses key digests. Each is either "SHA256:" followed by base64, or plain hex.
func keyIDs(name string, list []string) ([][32]byte, error) {
	out := make([][32]byte, len(list))
	for i, text := range list {
		text = strings.TrimSpace(text)
		raw, err := hex.DecodeString(text)
		if b64, ok := strings.CutPrefix(text, "SHA256:"); ok {
			raw, err = base64.StdEncoding.DecodeString(b64)
		}
		if err != nil || len(raw) != len(out[i]) {
			return nil, userinput.At(name, "has %q, want a key's SHA-256 as gavel keys show prints it", text)
		}
		out[i] = [32]byte(raw)
	}
	return out, nil
}

func parseAge(text string) (int64, error) {
	d, err := userinput.Duration(text)
	if err != nil && !errors.Is(err, userinput.ErrTooLong) {
		return 0, userinput.At("max_age", `is %q, want a time such as "30d" or "12h"`, text)
	}
	if millis := d.Milliseconds(); err == nil && millis > 0 && millis <= maxAgeMillis {
		return millis, nil
	}
	return 0, userinput.At("max_age", "is %q, want more than 0 and at most 100 years", text)
}

func (p *Policy) validate(given func(key string) bool) error {
	for name, n := range map[string]int{"min_validators": p.MinValidators, "min_operators": p.MinOperators, "log_quorum": p.LogQuorum, "witnesses": p.Witnesses} {
		if given(name) && (n < 1 || n > maxCount) {
			return userinput.At(name, "is %d, want 1 to %d; omit the key to turn the rule off", n, maxCount)
		}
	}
	for name, n := range map[string]int{
		"images": len(p.Images), "repositories": len(p.Repositories), "builders": len(p.Builders), "clusters": len(p.Clusters), "verdicts": len(p.Verdicts),
	} {
		if given(name) && (n == 0 || n > maxListed) {
			return userinput.At(name, "lists %d entries, want 1 to %d: an empty list would allow nothing. To allow everything, omit the key", n, maxListed)
		}
	}
	if given("domain_kind") && p.DomainKind != "operator" && p.DomainKind != "machine" {
		return userinput.At("domain_kind", "is %q, want operator or machine", p.DomainKind)
	}
	for _, v := range p.Verdicts {
		if !slices.Contains(knownVerdicts, v) {
			return userinput.At("verdicts", "has %q, which is not a verdict that delivers a result; choose from %s%s", v, strings.Join(knownVerdicts, ", "), userinput.Meant(v, knownVerdicts))
		}
	}
	for i, image := range p.Images {
		p.Images[i] = userinput.Word(image) // the same spelling as Evidence.Platform
		digest, isDigest := strings.CutPrefix(p.Images[i], "sha256:")
		if _, whole := shortid.Whole(digest); p.Images[i] != "host" && (!isDigest || !whole) {
			return userinput.At("images", "has %q, want host, or sha256: and 64 hex digits; names are refused, because a name can later point to another image", image)
		}
	}
	return nil
}
