// Package openid reads the OpenID tokens of GitHub and GitLab, and finds the admin's rule that a job
// falls under. It checks no signature and contacts no issuer: coordinator/issuers does. A job is isolated
// unless its token names an event that only the repository's own members can cause.
package openid

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxTokenBytes bounds a token. GitLab's can list 200 groups.
const MaxTokenBytes = 32 << 10

// Claims is what a token says, as far as a farm reads it.
type Claims struct {
	Issuer   string `json:"iss"`
	ID       string `json:"jti"`
	IssuedAt int64  `json:"iat"`
	Expires  int64  `json:"exp"`
	// Ref is refs/heads/main at GitHub, and main at GitLab.
	Ref string `json:"ref"`

	// GitHub's claims.
	Repository   string      `json:"repository"`
	RepositoryID json.Number `json:"repository_id"`
	Event        string      `json:"event_name"`

	// GitLab's claims. In a merge request Project is the source project, and JobProject the one that runs
	// the job. Before GitLab 18.2.2 Project was the latter.
	Project      string      `json:"project_path"`
	ProjectID    json.Number `json:"project_id"`
	JobProject   string      `json:"job_project_path"`
	JobProjectID json.Number `json:"job_project_id"`
	RefType      string      `json:"ref_type"`
	Source       string      `json:"pipeline_source"`
}

// Read returns a token's claims without checking who made it.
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

// Use names the token by its claims, because several texts can be the same token.
func (c *Claims) Use(key []byte) build.TokenUse {
	return build.TokenUse{
		Key: key, Token: wire.NewHasher("ci-token").Text(c.Issuer).Text(c.ID).Sum(),
		ExpiresWallMillis: min(c.Expires*1000, c.IssuedAt*1000+build.MaxTokenMillis),
	}
}

// Audience is what a system's tokens must be made for. A job of GitHub chooses it while it runs, so
// there it also names the job's key, and the token is of no use to anybody else.
func Audience(system string, cluster build.ID, key []byte) string {
	if system == build.GitHub {
		return fmt.Sprintf("gavel:%x:%x", cluster, build.AccountID(key))
	}
	return fmt.Sprintf("gavel:%x", cluster)
}
