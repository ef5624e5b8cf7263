// Package openid parses the OpenID tokens of GitHub and GitLab CI jobs, and finds the admin's rule that applies to a
// job. It checks no signature and contacts no issuer; package coordinator/citokens does that. A job counts as isolated
// (possibly running outside code) unless its token names an event that only the repository's own members can trigger.
package openid

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"gavel/internal/proof/cirun"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxTokenBytes limits the size of a token. A token from GitLab can list 200 groups.
const MaxTokenBytes = 32 << 10

// Claims holds those claims of an OpenID token that a farm uses.
type Claims struct {
	Issuer   string `json:"iss"`
	ID       string `json:"jti"`
	IssuedAt int64  `json:"iat"`
	Expires  int64  `json:"exp"`
	// Ref is the job's branch or tag. GitHub writes refs/heads/main, and GitLab writes main.
	Ref string `json:"ref"`

	// Repository, RepositoryID and Event are claims of GitHub.
	Repository   string      `json:"repository"`
	RepositoryID json.Number `json:"repository_id"`
	Event        string      `json:"event_name"`

	// Project and the following five fields are claims of GitLab. In a merge request, Project is the source project, and
	// JobProject is the project that runs the job. Before GitLab 18.2.2, Project was the project that runs the job.
	Project      string      `json:"project_path"`
	ProjectID    json.Number `json:"project_id"`
	JobProject   string      `json:"job_project_path"`
	JobProjectID json.Number `json:"job_project_id"`
	RefType      string      `json:"ref_type"`
	Source       string      `json:"pipeline_source"`

	Commit      scalar `json:"sha"`
	Protected   scalar `json:"ref_protected"` // "true" or "false"
	Environment scalar `json:"environment"`
	// Workflow is GitHub's claim for the workflow file, such as acme/app/.github/workflows/ci.yml@refs/heads/main. It names
	// the file that the event started, not a file that this one calls.
	Workflow   scalar `json:"workflow_ref"`
	RunID      scalar `json:"run_id"`
	RunAttempt scalar `json:"run_attempt"`
	// Config is GitLab's claim for the pipeline's file, such as gitlab.com/acme/app//.gitlab-ci.yml@refs/heads/main. It is
	// null if the file is in another project.
	Config     scalar `json:"ci_config_ref_uri"`
	PipelineID scalar `json:"pipeline_id"`
	JobID      scalar `json:"job_id"`
}

// scalar is a claim's value as text, whether the token has a string, a number or a boolean. It is empty for other JSON
// types, and for a value that does not fit into a cirun.Run.
type scalar string

// UnmarshalJSON implements json.Unmarshaler.
func (s *scalar) UnmarshalJSON(raw []byte) error {
	var text string
	if json.Unmarshal(raw, &text) != nil && raw[0] != '{' && raw[0] != '[' {
		text = string(raw)
	}
	*s = scalar(cirun.Fitting(text))
	return nil
}

// Read returns a token's claims without verifying its signature.
func Read(token string) (*Claims, error) {
	parts := strings.SplitN(token, ".", 4)
	if len(token) > MaxTokenBytes || len(parts) != 3 {
		return nil, errors.New("the token is not an OpenID token: want three parts with dots between them, and at most 32 KiB")
	}
	c := new(Claims)
	raw, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err == nil {
		err = json.Unmarshal(raw, c)
	}
	if err != nil {
		return nil, fmt.Errorf("the token's claims cannot be read: %w", err)
	}
	if c.Issuer == "" || c.ID == "" || min(c.IssuedAt, c.Expires) <= 0 || max(c.IssuedAt, c.Expires) > 1<<40 {
		return nil, errors.New("the token lacks one of the claims iss, jti, iat and exp")
	}
	return c, nil
}

// Use returns the record that `key` has used this token. It identifies the token by its issuer and id, because several
// different texts can encode the same token.
func (c *Claims) Use(key []byte) build.TokenUse {
	return build.TokenUse{
		Key: key, Token: wire.NewHasher("ci-token").Text(c.Issuer).Text(c.ID).Sum(),
		ExpiresWallMillis: min(c.Expires*1000, c.IssuedAt*1000+build.MaxTokenMillis),
	}
}

// Run returns the record of the CI job that the claims describe, after rule r has accepted the job for `key`.
func (c *Claims) Run(r *build.CIRule, key []byte) *cirun.Run {
	j := c.job(r.System)
	run := &cirun.Run{
		// The log has only a hash of the token's random id.
		Salt: wire.NewHasher("ci-run-salt").Text(c.Issuer).Text(c.ID).Sum(), Account: build.AccountID(key), Payer: r.Payer,
		Rule: r.Name, Isolated: j.isolated, IssuedUnix: c.IssuedAt, System: r.System, Issuer: c.Issuer,
		Repository: cirun.Fitting(j.repository), RepositoryID: cirun.Fitting(j.repositoryID), Ref: cirun.Fitting(j.ref), Event: cirun.Fitting(j.event),
		Protected: j.protected, Environment: j.environment, Workflow: string(c.Workflow), Run: string(c.RunID), Attempt: string(c.RunAttempt),
	}
	if r.System == build.GitLab {
		run.Workflow, run.Run, run.Attempt = string(c.Config), string(c.PipelineID), string(c.JobID)
	}
	if commits.MatchString(string(c.Commit)) {
		run.Commit = string(c.Commit)
	}
	return run
}

// Audience returns the audience that the tokens of a CI system must have. A GitHub job chooses the audience while it
// runs, so for GitHub the audience also names the job's key, which makes the token useless to anybody else.
func Audience(system string, cluster build.ID, key []byte) string {
	if system == build.GitHub {
		return fmt.Sprintf("gavel:%x:%x", cluster, build.AccountID(key))
	}
	return fmt.Sprintf("gavel:%x", cluster)
}
