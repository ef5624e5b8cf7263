package openid

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// PublicIssuer is the issuer of github.com or gitlab.com.
func PublicIssuer(system string) string {
	if system == build.GitHub {
		return "https://token.actions.githubusercontent.com"
	}
	return "https://gitlab.com"
}

// CheckIssuer refuses an issuer whose keys others could replace on their way.
func CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	if err != nil || len(issuer) > build.MaxCITextBytes || u.Host == "" || u.User != nil || strings.ContainsAny(issuer, "?#") ||
		u.Scheme != "https" && (u.Scheme != "http" || !net.ParseIP(u.Hostname()).IsLoopback()) {
		return fmt.Errorf("the issuer %.80q: want a URL such as https://gitlab.example.com; http is only for a loopback address", issuer)
	}
	return nil
}

var (
	repositories = regexp.MustCompile(`^[\w.-]+(/[\w.-]+)+$`)
	numbers      = regexp.MustCompile(`^[0-9]{0,20}$`)
	refs         = regexp.MustCompile(`^refs/(heads|tags)/(\*|[^\x00-\x20*?\[]+\*?)$`)
)

// CheckRule refuses a rule that is out of range, or that no token can match.
func CheckRule(r *build.CIRule) error {
	switch {
	case r.System != build.GitHub && r.System != build.GitLab:
		return fmt.Errorf("the CI system %.40q: want github or gitlab", r.System)
	case len(r.Name) > build.MaxCINameBytes:
		return fmt.Errorf("a rule's name has at most %d characters", build.MaxCINameBytes)
	case !repositories.MatchString(r.Repository) || len(r.Repository) > build.MaxCITextBytes:
		return fmt.Errorf("the repository %.80q: want its path without the host, such as acme/app", r.Repository)
	case !numbers.MatchString(r.RepositoryID):
		return fmt.Errorf("the repository's id %.40q is not a number", r.RepositoryID)
	case len(r.Refs) == 0 && !r.PullRequests:
		return errors.New("the rule would accept no job: give --branch, --tag or --pull-requests")
	case len(r.Refs) > build.MaxCIRefs:
		return fmt.Errorf("a rule has at most %d branches and tags", build.MaxCIRefs)
	case r.LifeMillis < 1000 || r.LifeMillis > build.MaxJobMillis:
		return errors.New("the lifetime of a job's key must be between 1s and 6h")
	}
	for _, ref := range r.Refs {
		if !refs.MatchString(ref) || len(ref) > build.MaxCITextBytes {
			return fmt.Errorf("%.80q is not a branch or tag: want its name, or the beginning of names and a *", ref)
		}
	}
	return CheckIssuer(r.Issuer)
}

// job is what the claims of either system say.
type job struct {
	repository, repositoryID, ref, event string
	isolated                             bool
}

// The events that only a repository's members cause, and whose jobs build the ref in the token. Others
// can name a trusted branch and still run a stranger's code. GitHub's pull_request_target, workflow_run
// and issue_comment name the repository's own branch. A merge request at GitLab names the fork's branch,
// which can be called main, and its child pipelines do not say that they belong to a merge request.
var (
	ownEventsAtGitHub = []string{"push", "schedule", "workflow_dispatch", "release"}
	ownEventsAtGitLab = []string{"push", "schedule", "web", "api"}
)

func (c *Claims) job(system string) job {
	if system == build.GitHub {
		return job{c.Repository, string(c.RepositoryID), c.Ref, c.Event, !slices.Contains(ownEventsAtGitHub, c.Event)}
	}
	j := job{repository: cmp.Or(c.JobProject, c.Project), repositoryID: string(cmp.Or(c.JobProjectID, c.ProjectID)), event: c.Source}
	j.isolated = j.repository != c.Project || !slices.Contains(ownEventsAtGitLab, c.Source)
	switch c.RefType {
	case "branch":
		j.ref = "refs/heads/" + c.Ref
	case "tag":
		j.ref = "refs/tags/" + c.Ref
	}
	return j
}

func (j job) isOf(pattern string) bool {
	start, open := strings.CutSuffix(pattern, "*")
	return j.ref == pattern || open && strings.HasPrefix(j.ref, start)
}

// Match returns the first of the rules that accepts a job, and whether the job is isolated.
func (c *Claims) Match(rules []*build.CIRule) (rule *build.CIRule, isolated bool, err error) {
	err = fmt.Errorf("no rule names the repository %q of %s", cmp.Or(c.Repository, c.JobProject, c.Project), c.Issuer)
	for _, r := range rules {
		switch j := c.job(r.System); {
		case r.Issuer != c.Issuer || !strings.EqualFold(r.Repository, j.repository) || CheckRule(r) != nil:
		case r.RepositoryID != "" && r.RepositoryID != j.repositoryID:
			err = fmt.Errorf("the rule for %s is for a repository with another id than %s", j.repository, j.repositoryID)
		case j.isolated && !r.PullRequests:
			err = fmt.Errorf("a job of the event %q may run code from outside, and no rule for %s has --pull-requests", j.event, j.repository)
		case !j.isolated && !slices.ContainsFunc(r.Refs, j.isOf):
			err = fmt.Errorf("no rule for %s names %q", j.repository, j.ref)
		default:
			return r, j.isolated, nil
		}
	}
	return nil, false, fmt.Errorf("%w: the farm's admin adds rules with gavel ci add", err)
}
