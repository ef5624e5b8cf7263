package sim

import "strings"

// limit is a reason why the manual does not promise that a checker passes an honest build.
type limit string

const (
	noLimit limit = ""
	// expanded is a file that depends on a template. A checker without the graph cannot tell Bazel's own file from a local command's.
	expanded limit = "only the gate's graph explains a file that Bazel expanded"
	// noWorkspace is a source among a tool's runfiles. Its path does not show that it is a source.
	noWorkspace limit = "the page has no workspace in which to find a runfile"
	// oldRunfile is a source among the runfiles of a test or a tool that has been edited since the command ran.
	oldRunfile   limit = "the workspace has another version of a runfile"
	ofAColleague limit = "the build may be a colleague's"
	noAnswers    limit = "the farm has given no answer"
	oldTest      limit = "Bazel has kept a test's result from another id"
	earlierLies  limit = "the time also has the answers of earlier lies"
	// notHonest is for the questions that are never about an honest build.
	notHonest limit = "the question is about a lie"
)

var limits = []limit{expanded, noWorkspace, oldRunfile, ofAColleague, noAnswers, oldTest, earlierLies, notHonest}

// when returns the limit if it applies, and otherwise noLimit.
func (l limit) when(applies bool) limit {
	if applies {
		return l
	}
	return noLimit
}

// explains reports whether a limit can be the reason for a refusal. If the limit is about an input, the checker must name that input.
func (l limit) explains(r reply) bool {
	switch l {
	case expanded:
		return strings.Contains(r.text, "version.h")
	case oldRunfile:
		return strings.Contains(r.text, "app_test.runfiles") || strings.Contains(r.text, "gen.runfiles")
	case noWorkspace:
		return strings.Contains(r.text, "gen.txt")
	}
	return l != noLimit
}
