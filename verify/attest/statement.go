package attest

import (
	"fmt"

	intoto "github.com/in-toto/attestation/go/v1"

	"gavel/raftfsm/build"
)

// PredicateSLSA is the predicate type of SLSA provenance v1.
const PredicateSLSA = "https://slsa.dev/provenance/v1"

// BuildType is the SLSA build type that gives externalParameters the following meaning. The build runs `arguments` in
// `workingDirectory` of the input root (a REAPI Directory), inside `platformRoot`, and collects
// `outputPaths`. The variables in `environment` are added to the sandbox's defaults (PATH, HOME=/tmp,
// TMPDIR=/tmp, HOSTNAME=gavel, TZ=UTC, LC_ALL=C.UTF-8, SOURCE_DATE_EPOCH; user 65534, umask 022, directory
// /build). Equal parameters should give equal outputs. If `withheld` is set, it is a salted hash that
// replaces `command`, `arguments` and `environment`; the requester can reveal them later (see Withheld). If
// `source` is set, it names a commit and the rule that turns the commit into the input root. 64-bit integers
// are decimal strings.
//
// The constant is the URI in the first statement format (FormFirst). Form.BuildType returns the URI for any format.
const BuildType = "https://gavel.dev/build/v1"

// These are the prefixes of runDetails.builder.id in the first statement format (FormFirst). The signing worker's key id
// follows in hex. Simulated farms have their own prefix, so a policy that requires BuilderIDPrefix never accepts their
// builds. Form.BuilderID returns the builder id for any format.
const (
	BuilderIDPrefix          = "https://gavel.dev/worker/v1/"
	SimulatedBuilderIDPrefix = "https://gavel.dev/simulated-worker/v1/"
)

// ManifestSubject is the name of the result manifest in a statement. A provenance always lists the manifest
// under SLSA's "byproducts". If the result has no regular file, the manifest is also the statement's subject.
// The listed digest is the hash of the manifest's bytes.
const ManifestSubject = "gavel-result"

type digestSet struct {
	SHA256 string `json:"sha256"`
}

type descriptor struct {
	Digest digestSet `json:"digest"`
	Name   string    `json:"name"`
}

type statement struct {
	Type          string       `json:"_type"`
	Predicate     predicate    `json:"predicate"`
	PredicateType string       `json:"predicateType"`
	Subject       []descriptor `json:"subject"`
}

type predicate struct {
	BuildDefinition buildDefinition `json:"buildDefinition"`
	RunDetails      runDetails      `json:"runDetails"`
}

type buildDefinition struct {
	BuildType            string             `json:"buildType"`
	ExternalParameters   externalParameters `json:"externalParameters"`
	InternalParameters   internalParameters `json:"internalParameters"`
	ResolvedDependencies []dependency       `json:"resolvedDependencies"`
}

type blob struct {
	SHA256    string `json:"sha256"`
	SizeBytes int64  `json:"sizeBytes,string"`
}

// externalParameters are set by the requester. They hold everything that another machine needs to repeat the build.
type externalParameters struct {
	Action           blob              `json:"action"`
	Arguments        []string          `json:"arguments,omitzero"`
	Command          blob              `json:"command,omitzero"`
	Environment      map[string]string `json:"environment,omitzero"`
	InputRoot        blob              `json:"inputRoot"`
	Limits           limits            `json:"limits"`
	Network          bool              `json:"network"`
	OutputPaths      []string          `json:"outputPaths"`
	OutputsAtRoot    bool              `json:"outputsAtRoot,omitempty"`
	PlatformRoot     string            `json:"platformRoot"`
	ReportPaths      []string          `json:"reportPaths,omitempty"`
	Source           *sourceOf         `json:"source,omitempty"`
	SourceDateEpoch  int64             `json:"sourceDateEpoch,string"`
	Test             bool              `json:"test,omitempty"`
	TimeoutMillis    int64             `json:"timeoutMillis,string"`
	Withheld         string            `json:"withheld,omitempty"` // replaces command, arguments and environment
	WorkingDirectory string            `json:"workingDirectory"`
}

// sourceOf says from which commit the requester made the input root, and by which rule.
type sourceOf struct {
	Dependencies blob   `json:"dependencies,omitzero"` // digest of the directory DependenciesDir; only with gitTreeBesideRule
	Rule         string `json:"rule"`
	URI          string `json:"uri"`
}

type limits struct {
	CPUMillis   int64 `json:"cpuMillis,string"`
	DiskBytes   int64 `json:"diskBytes,string"`
	MemoryBytes int64 `json:"memoryBytes,string"`
	Pids        int64 `json:"pids,string"`
}

// internalParameters are set by the farm. They say who ran the build and in which role, and describe the
// result except for its files.
type internalParameters struct {
	Cluster   string `json:"cluster"`
	Result    result `json:"result"`
	Role      Role   `json:"role"`
	Simulated bool   `json:"simulated"`
	Warm      bool   `json:"warm,omitempty"`
	Worker    worker `json:"worker"`
}

type worker struct {
	Class    string `json:"class"`
	Key      string `json:"key"`
	Name     string `json:"name"`
	Operator string `json:"operator"`
}

type result struct {
	Digest   string `json:"digest"` // the result digest that the signing worker committed to
	ExitCode uint32 `json:"exitCode"`
	Signal   uint32 `json:"signal"`
	Status   string `json:"status"`
}

type runDetails struct {
	Builder    builder      `json:"builder"`
	Byproducts []descriptor `json:"byproducts"`
	Metadata   metadata     `json:"metadata"`
}

type builder struct {
	ID string `json:"id"`
}

type metadata struct {
	FinishedOn   string `json:"finishedOn"`
	InvocationID string `json:"invocationId"`
	StartedOn    string `json:"startedOn"`
}

// Statement returns p as an in-toto Statement v1 in RFC 8785 JSON. The worker signs these bytes, and every coordinator
// derives them again. Errors wrap ErrProvenance.
func (p *Provenance) Statement() ([]byte, error) {
	if err := p.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProvenance, err)
	}
	return canonicalJSON(statement{
		Type: intoto.StatementTypeUri, Subject: described(SubjectsOf(p.Result)), PredicateType: PredicateSLSA,
		Predicate: predicate{BuildDefinition: p.definition(), RunDetails: p.run()},
	}, isPlain(p.Env))
}

func (p *Provenance) definition() buildDefinition {
	summary := p.Result.Summarise()
	external := externalParameters{
		Action: p.Action.blob(), InputRoot: p.InputRoot.blob(), WorkingDirectory: p.WorkingDirectory,
		PlatformRoot: p.Platform, OutputPaths: append([]string{}, p.Outputs...),
		TimeoutMillis: p.TimeoutMillis, SourceDateEpoch: p.SourceDateEpoch, Network: p.Network, Limits: statedLimits(p.Limits),
		Test: p.Test, OutputsAtRoot: p.OutputsAtRoot, ReportPaths: p.Reports,
	}
	if p.Withheld != nil {
		external.Withheld = hexDigest(*p.Withheld)
	} else {
		external.Command, external.Arguments, external.Environment = p.Command.blob(), p.Argv, make(map[string]string, len(p.Env))
		for _, v := range p.Env {
			external.Environment[v.Name] = v.Value
		}
	}
	if p.Source != "" {
		external.Source = &sourceOf{URI: p.Source, Rule: p.Form.GitTreeRule()}
		if p.DependencyRoot != (Digest{}) {
			external.Source.Rule, external.Source.Dependencies = gitTreeBesideRule, p.DependencyRoot.blob()
		}
	}
	return buildDefinition{
		BuildType: p.Form.BuildType(), ExternalParameters: external, ResolvedDependencies: p.dependencies(),
		InternalParameters: internalParameters{
			Cluster: hexDigest(p.Cluster), Role: p.Role, Simulated: p.Simulated, Warm: p.Warm,
			Worker: worker{Name: p.Builder.Name, Operator: p.Builder.Operator, Key: hexDigest(p.Builder.Key), Class: p.Builder.Class},
			Result: result{Status: summary.Status.String(), ExitCode: summary.ExitCode, Signal: summary.Signal, Digest: hexDigest(summary.Digest())},
		},
	}
}

func (p *Provenance) run() runDetails {
	return runDetails{
		Builder:    builder{ID: p.Form.BuilderID(p.Builder.Key, p.Simulated)},
		Metadata:   metadata{InvocationID: hexDigest(p.Build), StartedOn: wallTime(p.StartedMillis), FinishedOn: wallTime(p.FinishedMillis)},
		Byproducts: []descriptor{manifest(p.Result)},
	}
}

func statedLimits(l Limits) limits {
	return limits{MemoryBytes: l.MemoryBytes, CPUMillis: l.CPUMillis, Pids: l.Pids, DiskBytes: l.DiskBytes}
}

func described(list []Subject) []descriptor {
	out := make([]descriptor, len(list))
	for i, f := range list {
		out[i] = descriptor{Name: f.Name, Digest: digestSet{hexDigest(f.SHA256)}}
	}
	return out
}

func manifest(m *build.Manifest) descriptor {
	return descriptor{Name: ManifestSubject, Digest: digestSet{hexDigest(m.Summarise().Content)}}
}

func (d Digest) blob() blob { return blob{SHA256: hexDigest(d.SHA256), SizeBytes: d.SizeBytes} }
