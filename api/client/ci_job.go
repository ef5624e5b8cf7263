package client

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/openid"
	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/internal/base/httpretry"
	"gavel/internal/base/webproxy"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
)

// A CI job gets its token through these environment variables.
const (
	gitLabToken   = "GAVEL_ID_TOKEN"
	gitHubURL     = "ACTIONS_ID_TOKEN_REQUEST_URL"
	gitHubRequest = "ACTIONS_ID_TOKEN_REQUEST_TOKEN"
)

// gitHubTimeout limits the total time for getting a token from GitHub, including retries.
const gitHubTimeout = 2 * time.Minute

// NewJobKey creates a key for a CI job, as a line of text that ConnectKey accepts.
func NewJobKey(cluster [32]byte) (string, error) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", err
	}
	log, err := seal.GenerateKey()
	if err != nil {
		return "", err
	}
	return logins.Line(private, cluster, log)
}

// StartJob sends the current CI job's OpenID token to the farm. In exchange, the farm creates an account for this
// connection's key.
func (f *Farm) StartJob(ctx context.Context) (*gavelv1.ExchangeResponse, error) {
	if _, err := f.requireNewcomersRule(ctx, "CI jobs"); err != nil {
		return nil, err
	}
	key := f.signer.PublicPKIX()
	token, err := f.jobToken(ctx, key)
	if err != nil {
		return nil, err
	}
	return f.Jobs().Exchange(ctx, &gavelv1.ExchangeRequest{Token: token, Key: key})
}

// jobToken returns the CI job's OpenID token, bound to `key` so that the farm accepts the token for no other key.
func (f *Farm) jobToken(ctx context.Context, key []byte) (string, error) {
	if token := strings.TrimSpace(os.Getenv(gitLabToken)); token != "" {
		claims, err := openid.Read(token)
		if err != nil {
			return "", refusal.Because(fmt.Errorf("%s: %w", gitLabToken, err))
		}
		return token, f.ReserveToken(ctx, new(claims.Use(key)))
	}
	if os.Getenv(gitHubURL) == "" {
		return "", refusal.Because(errors.New("this job has no OpenID token. On GitHub, give the job the permission `id-token: write`, which a pull request from a fork does not get. On GitLab, declare " + gitLabToken + " under `id_tokens`"))
	}
	token, err := askGitHub(ctx, openid.Audience(build.GitHub, f.Cluster(), key))
	if err != nil {
		return "", fmt.Errorf("asking GitHub for the job's token: %w", err)
	}
	return token, nil
}

func askGitHub(ctx context.Context, audience string) (string, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, os.Getenv(gitHubURL), nil)
	if err != nil {
		return "", err
	}
	query := q.URL.Query()
	query.Set("audience", audience)
	q.URL.RawQuery = query.Encode()
	q.Header.Set("Authorization", "Bearer "+os.Getenv(gitHubRequest))
	r, err := (&http.Client{Transport: &httpretry.Transport{Base: wholeAnswers{webproxy.Default()}}, Timeout: gitHubTimeout}).Do(q)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the HTTP status is %s", r.Status)
	}
	var answer struct{ Value string }
	err = json.NewDecoder(r.Body).Decode(&answer)
	return answer.Value, err
}

// wholeAnswers is a RoundTripper that reads the whole response body, so that a truncated response fails and the
// request is retried from the start. Resuming the download would not work, because each request returns a new token.
type wholeAnswers struct{ http.RoundTripper }

func (w wholeAnswers) RoundTrip(q *http.Request) (*http.Response, error) {
	r, err := w.RoundTripper.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, 2*openid.MaxTokenBytes))
	if err != nil {
		return nil, err
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return r, nil
}
