package openid

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/build"
)

// PublicIssuer returns the URL of the OpenID token issuer of github.com or gitlab.com.
func PublicIssuer(system string) string {
	if system == build.GitHub {
		return "https://token.actions.githubusercontent.com"
	}
	return "https://gitlab.com"
}

// CheckIssuer returns an error unless issuer is a URL from which keys can be fetched securely: https, or http on a
// loopback address.
func CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	if err != nil || len(issuer) > build.MaxCITextBytes || u.Host == "" || u.User != nil || strings.ContainsAny(issuer, "?#") ||
		u.Scheme != "https" && (u.Scheme != "http" || !net.ParseIP(u.Hostname()).IsLoopback()) {
		return fmt.Errorf("invalid issuer %.80q: want a URL such as https://gitlab.example.com; http is only for a loopback address", issuer)
	}
	return nil
}

var (
	repositories = lazyregexp.New(`^[\w.-]+(/[\w.-]+)+$`)
	numbers      = lazyregexp.New(`^[0-9]{0,20}$`)
	refs         = lazyregexp.New(`^refs/(heads|tags)/(\*|[^\x00-\x20*?\[]+\*?)$`)
	commits      = lazyregexp.New(`^([0-9a-f]{40}|[0-9a-f]{64})$`)
	workflows    = lazyregexp.New(`^\.github/workflows/[^/]+\.ya?ml$`)
)

// CheckRule returns an error if a CI rule has invalid values, or if no token could match it.
func CheckRule(r *build.CIRule) error {
	switch {
	case r.System != build.GitHub && r.System != build.GitLab:
		return fmt.Errorf("unknown CI system %.40q: want github or gitlab", r.System)
	case len(r.Name) > build.MaxCINameBytes:
		return fmt.Errorf("the rule's name is too long: the limit is %d characters", build.MaxCINameBytes)
	case !repositories.MatchString(r.Repository) || len(r.Repository) > build.MaxCITextBytes:
		return fmt.Errorf("invalid repository %.80q: want its path without the host, such as acme/app", r.Repository)
	case !numbers.MatchString(r.RepositoryID):
		return fmt.Errorf("the repository's id %.40q is not a number", r.RepositoryID)
	case len(r.Refs) == 0 && !r.PullRequests:
		return errors.New("the rule would accept no job: give --branch, --tag or --pull-requests")
	case len(r.Refs) > build.MaxCIRefs:
		return fmt.Errorf("the rule has %d branches and tags, but at most %d are allowed", len(r.Refs), build.MaxCIRefs)
	case r.LifeMillis < 1000 || r.LifeMillis > build.MaxJobMillis:
		return errors.New("the lifetime of a job's key must be between 1s and 6h")
	}
	for _, ref := range r.Refs {
		if !refs.MatchString(ref) || len(ref) > build.MaxCITextBytes {
			return fmt.Errorf("%.80q is not a branch or tag: want a name, or a prefix followed by *", ref)
		}
	}
	return cmp.Or(checkDemands(r), CheckIssuer(r.Issuer))
}

func checkDemands(r *build.CIRule) error {
	d := r.Demands
	for _, text := range []string{d.Environment, d.Workflow} {
		if len(text) > build.MaxCITextBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) || strings.Contains(text, "*") {
			return fmt.Errorf("%.80q is not an environment or a workflow: want its whole name, without a *, in at most %d bytes", text, build.MaxCITextBytes)
		}
	}
	switch {
	case d.Workflow != "" && (!fs.ValidPath(d.Workflow) || strings.Contains(d.Workflow, "@") || r.System == build.GitHub && !workflows.MatchString(d.Workflow)):
		return fmt.Errorf("invalid workflow %.80q: want the workflow file's path in the repository, such as .github/workflows/release.yml or .gitlab-ci.yml", d.Workflow)
	case d.Protected && d.UnprotectedTags:
		return errors.New("--protected and --unprotected-tags cannot be combined")
	case d.Protected && len(r.Refs) == 0:
		return errors.New("--protected applies to branches and tags: give --branch or --tag")
	case d.UnprotectedTags && (r.System != build.GitLab || !slices.ContainsFunc(r.Refs, isTag)):
		return errors.New("--unprotected-tags needs --gitlab and --tag")
	}
	return nil
}

func isTag(ref string) bool { return strings.HasPrefix(ref, "refs/tags/") }

// job describes a CI job by the claims of its token, in the same form for GitHub and GitLab.
type job struct {
	repository, repositoryID, ref, event string
	environment                          string
	workflow                             string // a path in the repository; empty unless the file is from the job's own repository and ref
	isolated, protected                  bool
}

// These are the events that only a repository's members can trigger, and whose jobs build the ref that the token names.
//
// Other events can name a trusted branch and still run a stranger's code. GitHub's pull_request_target, workflow_run
// and issue_comment name the repository's own branch. A merge request at GitLab names the fork's branch, which can be
// called main, and its child pipelines do not show that they belong to a merge request.
var (
	ownEventsAtGitHub = []string{"push", "schedule", "workflow_dispatch", "release"}
	ownEventsAtGitLab = []string{"push", "schedule", "web", "api"}
)

func (c *Claims) job(system string) job {
	j := job{environment: string(c.Environment), protected: c.Protected == "true"}
	if system == build.GitHub {
		j.repository, j.repositoryID, j.ref, j.event = c.Repository, string(c.RepositoryID), c.Ref, c.Event
		j.isolated, j.workflow = !slices.Contains(ownEventsAtGitHub, c.Event), between(string(c.Workflow), j.repository+"/", "@"+j.ref)
		return j
	}
	j.repository, j.repositoryID, j.event = cmp.Or(c.JobProject, c.Project), string(cmp.Or(c.JobProjectID, c.ProjectID)), c.Source
	j.isolated = j.repository != c.Project || !slices.Contains(ownEventsAtGitLab, c.Source)
	switch c.RefType {
	case "branch":
		j.ref = "refs/heads/" + c.Ref
	case "tag":
		j.ref = "refs/tags/" + c.Ref
	}
	_, afterHost, _ := strings.Cut(string(c.Config), "/")
	_, server, _ := strings.Cut(c.Issuer, "://") // it has a path if GitLab is installed below one
	j.workflow = cmp.Or(between(afterHost, j.repository+"//", "@"+j.ref), between(string(c.Config), server+"/"+j.repository+"//", "@"+j.ref))
	return j
}

// between returns text without the prefix `begin` and the suffix `end`, or "" if text lacks either. Callers use it
// instead of splitting at @, because the names of files and refs may contain an @.
func between(text, begin, end string) string {
	text, begins := strings.CutPrefix(text, begin)
	text, ends := strings.CutSuffix(text, end)
	if !begins || !ends {
		return ""
	}
	return text
}

// meets returns nil if a job satisfies a rule's further conditions. Its errors do not reveal the rule's content.
func (j job) meets(r *build.CIRule) error {
	d := r.Demands
	sameEnvironment := d.Environment == j.environment || r.System == build.GitHub && strings.EqualFold(d.Environment, j.environment)
	switch {
	case d.Environment != "" && !sameEnvironment:
		return fmt.Errorf("the rule for %s does not allow this job's environment, %q", j.repository, j.environment)
	case d.Workflow != "" && d.Workflow != j.workflow:
		return fmt.Errorf("the rule for %s does not allow this job's workflow, %q", j.repository, j.workflow)
	case j.isolated || j.protected:
	case d.Protected:
		return fmt.Errorf("the rule for %s requires a protected branch or tag, but %q is not protected", j.repository, j.ref)
	case r.System == build.GitLab && isTag(j.ref) && !d.UnprotectedTags:
		return fmt.Errorf("%q is not protected, so any developer of %s can create this tag. Protect the tag in GitLab, or ask the admin for a rule with --unprotected-tags", j.ref, j.repository)
	}
	return nil
}

func (j job) isOf(pattern string) bool {
	start, open := strings.CutSuffix(pattern, "*")
	return j.ref == pattern || open && strings.HasPrefix(j.ref, start)
}

// Match returns the first rule that accepts the token's job. It also reports whether the job is isolated, which means
// that it may run code from outside the repository.
func (c *Claims) Match(rules []*build.CIRule) (rule *build.CIRule, isolated bool, err error) {
	err = fmt.Errorf("no CI rule allows the repository %q from issuer %s", cmp.Or(c.Repository, c.JobProject, c.Project), c.Issuer)
	var unmet error // says more than the mismatch of any other rule
	for _, r := range rules {
		switch j := c.job(r.System); {
		case r.Issuer != c.Issuer || !strings.EqualFold(r.Repository, j.repository) || CheckRule(r) != nil:
		case r.RepositoryID != "" && r.RepositoryID != j.repositoryID:
			err = fmt.Errorf("the rule for %s does not match the job's repository id %s", j.repository, j.repositoryID)
		case j.isolated && !r.PullRequests:
			err = fmt.Errorf("a job triggered by the event %q may run untrusted code, and no rule for %s has --pull-requests", j.event, j.repository)
		case !j.isolated && !slices.ContainsFunc(r.Refs, j.isOf):
			err = fmt.Errorf("no rule for %s allows the branch or tag %q", j.repository, j.ref)
		case j.meets(r) != nil:
			unmet = j.meets(r)
		default:
			return r, j.isolated, nil
		}
	}
	return nil, false, fmt.Errorf("%w: the farm's admin adds rules with gavel ci add", cmp.Or(unmet, err))
}
