// Package provenance writes the cluster's SLSA provenance for one action or for a finished file. It also verifies the
// provenance of a file. The package signs nothing and trusts its caller: package provenancesigner decides which statements the
// farm signs. Equal facts encode to equal bytes.
package provenance

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	intoto "github.com/in-toto/attestation/go/v1"

	"gavel/internal/assurance"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// The values of buildType. docs/spec/ATTESTATIONS.md describes their parameters.
const (
	ActionType  = "gavel:action/v1"
	FileType    = "gavel:file/v1"
	ReleaseType = "gavel:release/v1"
)

// Facts describes one step, based on the farm's evidence.
type Facts struct {
	// Of is a worker's provenance, from which the cluster, the build, the action and the result are taken. In a build with
	// many actions, it describes only this step's action and result.
	Of         *attest.Provenance
	Row        int
	Transcript lineage.Sum // the SHA-256 of the build's
	Assurance  assurance.Assurance
	Inputs     []lineage.File
	Salt       string // of the action
	// Below lists the earlier steps that led to an output file of this step.
	Below []Earlier
}

// Earlier is a step that made a direct or indirect input of another step.
type Earlier struct {
	lineage.Step
	Assurance assurance.Assurance
	Source    string // git+URL@COMMIT, or ""
}

// Job is the CI job that built a file or got it from a cache.
type Job struct {
	*cirun.Run
	Step   lineage.Step // through which it had the file
	Cached bool         // it got that step's result from a cache; else it ordered the step
}

// statement is the provenance statement of an action or of a file.
type statement struct{ slsa[external, internal] }

// slsa is an in-toto statement with SLSA provenance, whose external and internal parameters are E and I.
type slsa[E, I any] struct {
	Type          string     `json:"_type"`
	Subject       []resource `json:"subject"`
	PredicateType string     `json:"predicateType"`
	Predicate     struct {
		BuildDefinition struct {
			BuildType    string     `json:"buildType"`
			External     E          `json:"externalParameters"`
			Internal     I          `json:"internalParameters"`
			Dependencies []resource `json:"resolvedDependencies"`
		} `json:"buildDefinition"`
		RunDetails struct {
			Builder struct {
				ID string `json:"id"`
			} `json:"builder"`
			Metadata struct {
				InvocationID string `json:"invocationId"`
			} `json:"metadata"`
		} `json:"runDetails"`
	} `json:"predicate"`
}

// resource is in-toto's ResourceDescriptor.
type resource struct {
	Name        string            `json:"name,omitempty"`
	URI         string            `json:"uri,omitempty"`
	Digest      map[string]string `json:"digest,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// external is SLSA's externalParameters: the settings that the requester chose.
type external struct {
	Action           logleaves.Hex     `json:"action"`
	InputRoot        logleaves.Hex     `json:"inputRoot"`
	Arguments        []string          `json:"arguments,omitzero"`
	Environment      map[string]string `json:"environment,omitzero"`
	Withheld         *logleaves.Hex    `json:"withheld,omitempty"`
	WorkingDirectory string            `json:"workingDirectory"`
	OutputPaths      []string          `json:"outputPaths"`
	OutputsAtRoot    bool              `json:"outputsAtRoot,omitempty"`
	PlatformRoot     string            `json:"platformRoot"`
	Test             bool              `json:"test,omitempty"`
	ClaimedSource    string            `json:"claimedSource,omitempty"`
	Job              *job              `json:"job,omitempty"`
}

type job struct {
	*cirun.Run
	Salt    logleaves.Hex `json:"salt"`
	Account logleaves.Hex `json:"account"`
	Payer   logleaves.Hex `json:"payer"`
	Had     step          `json:"step"`
	Cached  bool          `json:"cached"`
}

type step struct {
	Build logleaves.Hex `json:"build"`
	Row   int           `json:"row"`
}

// internal is SLSA's internalParameters: the facts about a build that the farm has established.
type internal struct {
	Cluster   logleaves.Hex `json:"cluster"`
	Simulated bool          `json:"simulated"`
	step
	Transcript     logleaves.Hex `json:"transcript"`
	Status         string        `json:"status"`
	ExitCode       uint32        `json:"exitCode"`
	Signal         uint32        `json:"signal"`
	Verdict        string        `json:"verdict"`
	Validators     int           `json:"validators"`
	Confirmations  int           `json:"confirmations"`
	Contradictions int           `json:"contradictions"`
	Warm           bool          `json:"warm,omitempty"`
	// Steps and Weakest are set only in the provenance of a file. There, Verdict and the four fields after it describe the
	// step Weakest.
	Steps   int   `json:"steps,omitempty"`
	Weakest *step `json:"weakestStep,omitempty"`
}

var verdicts = map[assurance.Verdict]string{assurance.Unsampled: "unsampled", assurance.NotReproducible: "not reproducible", assurance.Reproduced: "reproduced"}

func sha256Of(sum lineage.Sum) map[string]string {
	return map[string]string{"sha256": hex.EncodeToString(sum[:])}
}

// Name returns a step's name as users write it: BUILD, or BUILD/ROW.
func Name(s lineage.Step) string {
	if s.Row == lineage.Alone {
		return hex.EncodeToString(s.Build[:])
	}
	return fmt.Sprintf("%x/%d", s.Build, s.Row)
}

// Succeeded reports whether the step's command succeeded.
func (f *Facts) Succeeded() bool {
	return f.Of.Result.Status == build.StatusExited && f.Of.Result.ExitCode == 0
}

// Action returns the provenance statement of the step. If the command failed, its output files are not listed as
// subjects, so that no tool accepts the statement for them.
func (f *Facts) Action() ([]byte, error) {
	s, err := f.statement(ActionType)
	if err != nil {
		return nil, err
	}
	subjects := attest.SubjectsOf(f.Of.Result)
	if !f.Succeeded() {
		subjects = []attest.Subject{{Name: attest.ManifestSubject, SHA256: f.Of.Result.Summarise().Content}}
	}
	for _, o := range subjects {
		s.Subject = append(s.Subject, resource{Name: o.Name, Digest: sha256Of(o.SHA256)})
	}
	d := &s.Predicate.BuildDefinition
	for _, in := range f.Inputs {
		r := resource{Name: in.Path, Digest: sha256Of(in.SHA256)}
		if in.Target != "" {
			r = resource{Name: in.Path, Annotations: map[string]string{"symlink": in.Target}}
		}
		d.Dependencies = append(d.Dependencies, r)
	}
	return s.bytes()
}

// File returns the provenance of a file that the step made. The parameter `by` is the CI job that built the file or got
// it from a cache, and may be nil. The provenance identifies the inputs only by the digest of their root directory.
func (f *Facts) File(file lineage.Sum, by *Job) ([]byte, error) {
	s, err := f.statement(FileType)
	if err != nil {
		return nil, err
	}
	for _, o := range f.Of.Result.Outputs {
		if o.Type == build.OutputFile && o.Digest == file {
			s.Subject = append(s.Subject, resource{Name: o.Path, Digest: sha256Of(file)})
		}
	}
	if len(s.Subject) == 0 || !f.Succeeded() {
		return nil, errors.New("the file is not an output of a successful command")
	}
	d := &s.Predicate.BuildDefinition
	all := append([]Earlier{{lineage.Step{Build: f.Of.Build, Row: f.Row}, f.Assurance, f.Of.Source}}, f.Below...)
	weakest := slices.MinFunc(all, func(a, b Earlier) int {
		return cmp.Or(modeOf(a.Assurance)-modeOf(b.Assurance), a.Assurance.Confirmations-b.Assurance.Confirmations)
	})
	s.setAssurance(weakest.Assurance)
	d.Internal.Steps, d.Internal.Weakest = len(all), &step{weakest.Build, weakest.Row}
	for _, e := range f.Below {
		s.addSource(e.Source)
	}
	if by == nil {
		return s.bytes()
	}
	d.External.Job = &job{by.Run, by.Salt, by.Account, by.Payer, step{by.Step.Build, by.Step.Row}, by.Cached}
	if by.Commit != "" {
		commit := resource{Name: "job", URI: "git+" + by.RepositoryURL() + "@" + by.Ref, Digest: map[string]string{"gitCommit": by.Commit}}
		d.Dependencies = append([]resource{commit}, d.Dependencies...)
	}
	if url := by.URL(); url != "" {
		s.Predicate.RunDetails.Metadata.InvocationID = url
	}
	return s.bytes()
}

// statement returns a statement with the fields that the provenance of an action and of a file have in common.
func (f *Facts) statement(buildType string) (*statement, error) {
	p, a := f.Of, f.Assurance
	if err := a.Meets(assurance.Order{}); err != nil {
		return nil, err
	}
	s := new(statement)
	s.Type, s.PredicateType = intoto.StatementTypeUri, attest.PredicateSLSA
	s.Predicate.RunDetails.Metadata.InvocationID = Name(lineage.Step{Build: p.Build, Row: f.Row})
	d := &s.Predicate.BuildDefinition
	d.BuildType, d.Dependencies = buildType, []resource{}
	d.External = external{
		Action: p.Action.SHA256, InputRoot: p.InputRoot.SHA256, Arguments: p.Argv, Withheld: (*logleaves.Hex)(p.Withheld), WorkingDirectory: p.WorkingDirectory,
		OutputPaths: append([]string{}, p.Outputs...), OutputsAtRoot: p.OutputsAtRoot, PlatformRoot: p.Platform, Test: p.Test, ClaimedSource: p.Source,
	}
	if p.Withheld == nil {
		d.External.Environment = map[string]string{}
	}
	for _, v := range p.Env {
		d.External.Environment[v.Name] = v.Value
	}
	d.Internal = internal{
		Cluster: p.Cluster, Simulated: p.Simulated, step: step{p.Build, f.Row}, Transcript: f.Transcript,
		Status: p.Result.Status.String(), ExitCode: p.Result.ExitCode, Signal: p.Result.Signal,
	}
	s.setAssurance(a)
	s.addSource(p.Source)
	if image, ok := strings.CutPrefix(p.Platform, "sha256:"); ok {
		d.Dependencies = append(d.Dependencies, resource{URI: "gavel:image", Digest: map[string]string{"sha256": image}})
	}
	for _, pkg := range p.Dependencies {
		d.Dependencies = append(d.Dependencies, resource{URI: pkg.URL, Digest: sha256Of(pkg.Digest.SHA256)})
	}
	return s, nil
}

// modes lists the suffixes of builder.id, from the weakest verification to the strongest. SLSA requires a separate id
// for each mode with different security attributes. Only the strongest mode has no suffix, so a reader who trusts the
// cluster's plain id accepts no weaker result.
var modes = []string{"/not-reproducible", "/unsampled-warm", "/unsampled", "/narrowed-warm", "/narrowed", "/warm", ""}

// modeOf returns the index in modes that describes how well a result was checked.
func modeOf(a assurance.Assurance) int {
	mode := 0
	if a.Verdict == assurance.Unsampled {
		mode = 2
	} else if a.Meets(assurance.Order{Confirmations: 1}) == nil {
		mode = 6
		if a.Narrowed() {
			mode = 4
		}
	}
	if a.Warm && mode > 0 {
		mode--
	}
	return mode
}

// setAssurance records in the statement how well its subject was checked.
func (s *statement) setAssurance(a assurance.Assurance) {
	in := &s.Predicate.BuildDefinition.Internal
	in.Verdict, in.Validators, in.Confirmations, in.Contradictions, in.Warm = verdicts[a.Verdict], a.Validators, a.Confirmations, a.Contradictions, a.Warm
	s.Predicate.RunDetails.Builder.ID = attest.FormStated.VerifierID(in.Cluster, in.Simulated) + modes[modeOf(a)]
}

// addSource adds the commit in source to the statement's dependencies, unless it is already listed. The commit is the
// requester's claim: the farm has not compared it with the inputs.
func (s *statement) addSource(source string) {
	d := &s.Predicate.BuildDefinition
	if _, commit, err := attest.ParseSource(source); err == nil && !slices.ContainsFunc(d.Dependencies, func(r resource) bool { return r.URI == source }) {
		d.Dependencies = append(d.Dependencies, resource{
			Name: "source", URI: source, Digest: map[string]string{"gitCommit": commit}, Annotations: map[string]string{"claimedBy": "requester"},
		})
	}
}

// bytes returns RFC 8785 JSON. It refuses paths that are not UTF-8, because JSON would change them. The action's own
// texts are UTF-8, as protobuf demands.
func (s *slsa[E, I]) bytes() ([]byte, error) {
	for _, list := range [][]resource{s.Subject, s.Predicate.BuildDefinition.Dependencies} {
		for _, r := range list {
			if !utf8.ValidString(r.Name) || !utf8.ValidString(r.Annotations["symlink"]) {
				return nil, fmt.Errorf("the path %.200q is not UTF-8", r.Name)
			}
		}
	}
	raw, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	err = (*jsontext.Value)(&raw).Canonicalize()
	return raw, err
}
