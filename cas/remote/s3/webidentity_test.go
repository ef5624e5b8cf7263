package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"gavel/cas"
	"gavel/cas/remote"
	"gavel/internal/testkit/faults"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// asPod sets the variables of a pod with a web identity, and no other credentials. It returns a function that
// replaces the token. The token service gives keys that are named after the token and valid for a time, unless the
// token asks for a failure.
func asPod(t *testing.T, valid time.Duration) (setToken func(string)) {
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") })
	sts := serve(t, func(w http.ResponseWriter, r *http.Request) {
		key := r.PostFormValue("WebIdentityToken")
		switch {
		case key == "refused" || r.PostFormValue("RoleArn") != "the-role" || r.PostFormValue("Action") != "AssumeRoleWithWebIdentity":
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>AccessDenied</Code><Message>not this token</Message></Error></ErrorResponse>`)
			return
		case key == "moved":
			http.Redirect(w, r, elsewhere, http.StatusTemporaryRedirect)
			return
		case key == "keyless":
			key = ""
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>%[1]s</AccessKeyId><SecretAccessKey>%[1]s</SecretAccessKey><SessionToken>of-%[1]s</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, key, time.Now().Add(valid).UTC().Format(time.RFC3339))
	})
	dir := t.TempDir()
	token := filepath.Join(dir, "token")
	for name, value := range map[string]string{
		tokenFileVariable: token, "AWS_ROLE_ARN": "the-role", "AWS_ENDPOINT_URL_STS": sts, "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(dir, "credentials"),
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": "", "AWS_ENDPOINT_URL": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(name, value)
	}
	setToken = func(text string) { check(t, os.WriteFile(token, []byte(text+"\n"), 0o600)) }
	setToken("first")
	return setToken
}

func TestBucketIsCalledWithTheKeysOfTheNewestToken(t *testing.T) {
	setToken := asPod(t, -time.Minute) // so each call renews
	var signed atomic.Value
	at, err := remote.Parse("s3://builds?region=any&endpoint=" + serve(t, func(w http.ResponseWriter, r *http.Request) {
		signed.Store(r.Header.Get("X-Amz-Security-Token") + " " + r.Header.Get("Authorization"))
		w.Header().Set("ETag", `"1"`)
	}))
	check(t, err)
	b, err := Open(at, 0)
	check(t, err)
	defer b.Close()
	for _, c := range []struct{ token, want string }{
		{"first", "of-first AWS4-HMAC-SHA256 Credential=first/"},
		{"refused", "returned no credentials for the role the-role: not this token"},
		{"keyless", "the response has no access keys"},
		{"moved", "returned no credentials"},
		{"", "is empty"},
		{"second", "of-second AWS4-HMAC-SHA256 Credential=second/"},
	} {
		setToken(c.token)
		signed.Store("")
		err := b.Put(t.Context(), cas.Of([]byte("blob")), strings.NewReader("blob"))
		if got := fmt.Sprint(signed.Load(), err); !strings.Contains(got, c.want) || err != nil && signed.Load() != "" {
			t.Errorf("token %q: %s, want %s", c.token, got, c.want)
		}
	}
}

func TestValidKeysOutlastARenewalThatFails(t *testing.T) {
	setToken := asPod(t, time.Hour)
	p, err := provider("", nil)
	check(t, err)
	c := credentials.New(p)
	for _, step := range []struct {
		token, want string
		due         bool
	}{{"first", "first", false}, {"second", "first", false}, {"refused", "first", true}, {"second", "second", true}} {
		setToken(step.token)
		if step.due {
			c.Expire()
		}
		if v, err := c.GetWithContext(nil); err != nil || v.AccessKeyID != step.want {
			t.Errorf("%+v: the key is %q: %v", step, v.AccessKeyID, err)
		}
	}
}

// No provider is asked for credentials here, so nothing is sent.
func TestWhereCredentialsComeFrom(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	check(t, os.WriteFile(file, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\n"), 0o600))
	const sts = "AWS_ENDPOINT_URL_STS"
	for _, c := range []struct {
		set          map[string]string
		region, want string
	}{
		{map[string]string{"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}, "", "*s3.keys"},
		{map[string]string{"AWS_ACCESS_KEY_ID": "a"}, "", "must have both"},
		{map[string]string{"AWS_SHARED_CREDENTIALS_FILE": file}, "", "*s3.keys"},
		{map[string]string{tokenFileVariable: ""}, "", "there are no credentials"},
		{map[string]string{tokenFileVariable: file + ".gone"}, "", "reading the token file named by"},
		{map[string]string{"AWS_ROLE_ARN": ""}, "", "AWS_ROLE_ARN is not"},
		{map[string]string{"AWS_ENDPOINT_URL": "https://all.invalid"}, "", "http://127.0.0.1:"},
		{map[string]string{sts: "", "AWS_ENDPOINT_URL": "https://all.invalid"}, "", "https://all.invalid"},
		{map[string]string{sts: "sts.invalid"}, "", sts + " must be a URL"},
		{map[string]string{sts: "", "AWS_REGION": "eu-west-1"}, "other", "https://sts.eu-west-1.amazonaws.com"},
		{map[string]string{sts: ""}, "cn-north-1", "https://sts.cn-north-1.amazonaws.com.cn"},
		{map[string]string{sts: ""}, "", "cannot determine the token service's address"},
		{map[string]string{sts: ""}, "host.invalid/", "cannot determine the token service's address"},
	} {
		t.Run("", func(t *testing.T) {
			asPod(t, time.Hour)
			for name, value := range c.set {
				t.Setenv(name, value)
			}
			p, err := provider(c.region, nil)
			got := fmt.Sprintf("%T", p)
			if err != nil {
				got = err.Error()
			} else if w, ok := p.(*webIdentity); ok {
				got = w.STSEndpoint
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%v: %s, want %s", c.set, got, c.want)
			}
		})
	}
}

func TestKeysAreRenewedAfterASleep(t *testing.T) {
	setToken := asPod(t, time.Hour)
	pod, err := newWebIdentity("", nil)
	check(t, err)
	file := new(keys)
	renewal := func(p credentials.Provider, e *credentials.Expiry, after string) {
		e.CurrentTime = time.Now
		_, err := p.RetrieveWithCredContext(nil)
		check(t, err)
		e.CurrentTime = func() time.Time { return faults.AddSleep(t, time.Now(), time.Hour) }
		if !p.IsExpired() {
			t.Errorf("the keys of %s outlast a sleep of an hour", after)
		}
	}
	renewal(pod, &pod.Expiry, "a token")
	setToken("refused")
	renewal(pod, &pod.Expiry, "a renewal that failed")
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	renewal(file, &file.Expiry, "the environment")
}
