// Package issuertest is an issuer of OpenID tokens on a loopback address, with claims as GitHub and GitLab
// document them. It never contacts either. Every token has an id of its own.
package issuertest

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"gavel/internal/testkit/httpfakes"
)

// Claims are a token's.
type Claims = map[string]any

// Issuer serves its configuration and its key until the test ends.
type Issuer struct {
	URL     string
	KeysURL atomic.Value // a string: where the configuration says that the keys are
	Asked   atomic.Int64 // how many requests came
	// Faults throttles, redirects and cuts. Set its fields while no request is under way.
	Faults *httpfakes.Unfriendly

	t   testing.TB
	key atomic.Pointer[rsa.PrivateKey]
}

var encode = base64.RawURLEncoding.EncodeToString

// New starts an issuer.
func New(t testing.TB) *Issuer {
	i := &Issuer{t: t}
	i.NewKey()
	i.Faults = &httpfakes.Unfriendly{Next: http.HandlerFunc(i.serve)}
	s := httptest.NewServer(i.Faults)
	t.Cleanup(s.Close)
	i.URL = s.URL
	i.KeysURL.Store(s.URL + "/keys")
	return i
}

// NewKey replaces the issuer's key. It is short, so that it is quickly made.
func (i *Issuer) NewKey() {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		i.t.Fatal(err)
	}
	i.key.Store(key)
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.Asked.Add(1)
	var answer Claims
	q := r.URL.Query()
	switch {
	case r.URL.Path == "/.well-known/openid-configuration":
		answer = Claims{"issuer": i.URL, "jwks_uri": i.KeysURL.Load()}
	case r.URL.Path == "/keys":
		answer = Claims{"keys": []Claims{{"kty": "RSA", "kid": "1", "e": "AQAB", "n": encode(i.key.Load().N.Bytes())}}}
	case r.URL.Path == "/token" && r.Header.Get("Authorization") == "Bearer runner":
		answer = Claims{"value": i.Token(q.Get("audience"), GitHub(q.Get("event"), q.Get("ref")), Claims{"sha": cmp.Or(q.Get("sha"), Commit)})}
	case r.URL.Path == "/moved":
		http.Redirect(w, r, q.Get("to"), http.StatusFound)
		return
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(answer) // the caller may be gone
}

// Token signs claims. Later ones replace earlier ones, and those that every token has.
func (i *Issuer) Token(audience string, claims ...Claims) string {
	now := time.Now().Unix()
	all := Claims{"iss": i.URL, "aud": audience, "jti": rand.Text(), "iat": now, "nbf": now - 5, "exp": now + 3600}
	for _, c := range claims {
		maps.Copy(all, c)
	}
	raw, err := json.Marshal(all)
	if err != nil {
		i.t.Error(err)
	}
	text := encode([]byte(`{"alg":"RS256","kid":"1","typ":"JWT"}`)) + "." + encode(raw)
	sum := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, i.key.Load(), crypto.SHA256, sum[:])
	if err != nil {
		i.t.Error(err)
	}
	return text + "." + encode(signature)
}

// Runner is the environment in which a job of GitHub can ask for tokens.
func (i *Issuer) Runner(event, ref string) []string {
	return []string{"ACTIONS_ID_TOKEN_REQUEST_TOKEN=runner", "ACTIONS_ID_TOKEN_REQUEST_URL=" + i.URL + "/token?" + url.Values{"event": {event}, "ref": {ref}}.Encode()}
}

// Commit is that of a job, unless a test gives another.
const Commit = "0123456789abcdef0123456789abcdef01234567"

// GitHub are the claims of a job of the repository acme/app.
func GitHub(event, ref string) Claims {
	return Claims{
		"repository": "acme/app", "repository_id": "74", "event_name": event, "ref": ref, "ref_protected": "false", "sha": Commit,
		"workflow_ref": "acme/app/.github/workflows/ci.yml@" + ref, "run_id": "4711", "run_attempt": "1",
	}
}

// GitLab are the claims of a job of the project acme/app.
func GitLab(source, branch string) Claims {
	return Claims{
		"project_path": "acme/app", "project_id": "74", "job_project_path": "acme/app", "job_project_id": "74", "pipeline_source": source,
		"ref": branch, "ref_type": "branch", "ref_protected": "false", "sha": Commit,
		"ci_config_ref_uri": "gitlab.example/acme/app//.gitlab-ci.yml@refs/heads/" + branch, "pipeline_id": "4711", "job_id": "815",
	}
}
