package attest

import (
	"strings"

	"gavel/raftfsm/build"
)

// Form is the version of a statement's format. It determines the URIs in a statement, and when a verification summary says
// PASSED. An existing statement never moves to a newer form, because auditors must be able to derive the same bytes again.
// Newer forms have higher numbers.
type Form uint32

const (
	// FormFirst is the oldest format of Gavel's statements. Its URLs are below gavel.dev, a DNS name that no farm owns. In
	// this format, a summary says PASSED for every result that was reproduced.
	FormFirst Form = 0
	// FormStated is the second form. Its URIs have the scheme "gavel:", so nobody has to own a DNS name. Two changes protect
	// verifiers that read only SLSA's standard fields: a summary says FAILED if the command failed or an output differs from a
	// published digest, and a simulated farm has its own verifier id.
	FormStated Form = 1
)

// FormUnder returns the form of statements about builds that were submitted under these rules.
func FormUnder(r build.Rules) Form {
	if r.Has(build.RuleSecondStatementForm) {
		return FormStated
	}
	return FormFirst
}

// formURIs holds the URIs of one form. A URI that ends in a slash is a prefix for an id in hex.
type formURIs struct {
	buildType, gitTree          string
	builder, simulatedBuilder   string
	verifier, simulatedVerifier string
}

var forms = [...]formURIs{
	FormFirst: {
		buildType: BuildType, gitTree: GitTreeRule,
		builder: BuilderIDPrefix, simulatedBuilder: SimulatedBuilderIDPrefix,
		verifier: VerifierIDPrefix, simulatedVerifier: VerifierIDPrefix,
	},
	FormStated: {
		buildType: "gavel:build-type/v1", gitTree: "gavel:git-tree/v1",
		builder: "gavel:worker/v1/", simulatedBuilder: "gavel:simulated-worker/v1/",
		verifier: "gavel:cluster/v1/", simulatedVerifier: "gavel:simulated-cluster/v1/",
	},
}

// Accepted returns the forms that a worker may sign for a build of form f: f itself and all older forms, newest first.
// Older forms are allowed because a worker of an earlier release does not know the newer ones.
func (f Form) Accepted() []Form {
	out := make([]Form, 0, f+1)
	for ; f > FormFirst; f-- {
		out = append(out, f)
	}
	return append(out, FormFirst)
}

func (f Form) known() bool { return int(f) < len(forms) }

// BuildType returns this form's URI for SLSA's buildDefinition.buildType. See the constant BuildType for its meaning.
func (f Form) BuildType() string { return forms[f].buildType }

// GitTreeRule returns this form's URI for the rule that turns a commit into an input root. See the constant
// GitTreeRule.
func (f Form) GitTreeRule() string { return forms[f].gitTree }

// BuilderID returns runDetails.builder.id for the machine whose key has this id.
func (f Form) BuilderID(key [32]byte, simulated bool) string {
	if simulated {
		return forms[f].simulatedBuilder + hexDigest(key)
	}
	return forms[f].builder + hexDigest(key)
}

// VerifierID returns verifier.id for a cluster's summaries.
func (f Form) VerifierID(cluster [32]byte, simulated bool) string {
	if simulated {
		return forms[f].simulatedVerifier + hexDigest(cluster)
	}
	return forms[f].verifier + hexDigest(cluster)
}

// formOfBuildType returns the form that has this build type. ok is false if there is no such form.
func formOfBuildType(name string) (f Form, ok bool) {
	for f := range forms {
		if forms[f].buildType == name {
			return Form(f), true
		}
	}
	return 0, false
}

// isGitTreeRule reports whether name is the URI of GitTreeRule in any Form.
func isGitTreeRule(name string) bool {
	for f := range forms {
		if forms[f].gitTree == name {
			return true
		}
	}
	return false
}

// isSimulatedBuilder reports whether a builder id has the prefix that any Form uses for simulated farms.
func isSimulatedBuilder(id string) bool {
	for f := range forms {
		if strings.HasPrefix(id, forms[f].simulatedBuilder) {
			return true
		}
	}
	return false
}

// clusterOf returns the form and the cluster of a verifier.id. ok is false if the id is not a Gavel cluster's.
func clusterOf(id string) (f Form, cluster string, ok bool) {
	for f := range forms {
		for _, prefix := range []string{forms[f].verifier, forms[f].simulatedVerifier} {
			if cluster, ok := strings.CutPrefix(id, prefix); ok {
				return Form(f), cluster, true
			}
		}
	}
	return 0, "", false
}
