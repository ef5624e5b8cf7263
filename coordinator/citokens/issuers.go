// Package citokens checks an OpenID token against its issuer's keys and the admin's rules. It contacts
// only issuers that a rule names, and only at the issuer's own scheme, host and port. However many tokens
// come, it fetches each document at most once in a few seconds.
package citokens

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"gavel/api/openid"
	"gavel/internal/proof/cirun"
	"gavel/raftfsm/build"
)

// ErrUnreachable says that the token could not be checked, because its issuer gave no keys.
var ErrUnreachable = errors.New("the coordinator cannot fetch the issuer's keys")

// Checker checks tokens. The zero value is ready, and safe for concurrent use.
type Checker struct {
	mu    sync.Mutex
	sites map[string]*site // by issuer
}

// Check verifies a CI job's token for a key. It returns the command that starts the job, still without the
// coordinators' signatures, and the rule that matched. Check does not know whether the token is reserved or already
// used. The farm state decides that.
func (c *Checker) Check(ctx context.Context, cluster build.ID, rules []*build.CIRule, token string, key []byte, now time.Time) (*build.StartJob, *build.CIRule, error) {
	job, rule, _, err := c.CheckRun(ctx, cluster, rules, token, key, now)
	return job, rule, err
}

// CheckRun is like Check, but also returns the facts that the token proves about the job.
func (c *Checker) CheckRun(ctx context.Context, cluster build.ID, rules []*build.CIRule, token string, key []byte, now time.Time) (*build.StartJob, *build.CIRule, *cirun.Run, error) {
	claims, err := openid.Read(token)
	if err != nil {
		return nil, nil, nil, err
	}
	issuer := claims.Issuer
	if !slices.ContainsFunc(rules, func(r *build.CIRule) bool { return r.Issuer == issuer }) || openid.CheckIssuer(issuer) != nil {
		return nil, nil, nil, fmt.Errorf("no CI rule accepts tokens from the issuer %.80q: the farm's admin adds rules with gavel ci add", issuer)
	}
	checked, err := c.verify(ctx, issuer, token, now)
	if err != nil {
		return nil, nil, nil, err
	}
	claims = new(openid.Claims) // from here on only what the signature covers
	if err := checked.Claims(claims); err != nil {
		return nil, nil, nil, fmt.Errorf("the token's claims cannot be read: %w", err)
	}
	rule, isolated, err := claims.Match(rules)
	if err != nil {
		return nil, nil, nil, err
	}
	// With a second audience, another service would get a token that is good here.
	if want := openid.Audience(rule.System, cluster, key); !slices.Equal(checked.Audience, []string{want}) {
		return nil, nil, nil, fmt.Errorf("the token has the audience %q, but this farm accepts only %q", checked.Audience, want)
	}
	job := &build.StartJob{TokenUse: claims.Use(key), Rule: rule.ID(), Isolated: isolated}
	if job.ExpiresWallMillis <= now.UnixMilli() {
		return nil, nil, nil, errors.New("the token is older than an hour: run gavel ci login at the start of the job")
	}
	return job, rule, claims.Run(rule, key), nil
}

// verify checks a token's signature, issuer and times. It does not cache an oidc.Provider, because that would keep
// trusting a key after the issuer has withdrawn it.
func (c *Checker) verify(ctx context.Context, issuer, token string, now time.Time) (*oidc.IDToken, error) {
	v := &tokenTransport{site: c.site(issuer), now: now}
	ctx = oidc.ClientContext(ctx, &http.Client{Transport: v})
	provider, err := oidc.NewProvider(ctx, issuer)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	config := &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: []string{oidc.RS256}, Now: func() time.Time { return now }}
	checked, err := provider.VerifierContext(ctx, config).Verify(ctx, token)
	switch {
	case err != nil && (v.failed.Load() || ctx.Err() != nil):
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	case err != nil:
		return nil, fmt.Errorf("the token is not valid: %w", err)
	}
	return checked, nil
}

func (c *Checker) site(issuer string) *site {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sites == nil {
		c.sites = map[string]*site{}
	}
	if c.sites[issuer] == nil {
		c.sites[issuer] = &site{issuer: issuer, documents: map[string]document{}}
	}
	return c.sites[issuer]
}
