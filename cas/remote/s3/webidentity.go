package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"gavel/internal/base/lazyregexp"
)

const (
	tokenFileVariable = "AWS_WEB_IDENTITY_TOKEN_FILE"
	// stsTimeout bounds one exchange of the token. All calls to the bucket wait for it.
	stsTimeout = 5 * time.Second
	// renewAgain is the pause after a renewal that failed, while the old credentials are still valid.
	renewAgain = 30 * time.Second
)

// webIdentity provides the credentials that a token service (STS) gives for the token in a file. The library's
// provider IAM is not used, because it also asks for instance metadata. credentials.Credentials calls one
// method at a time.
type webIdentity struct {
	credentials.STSWebIdentity
	last credentials.Value
}

// newWebIdentity checks the variables and the token file. It does not call the service, which need not run yet.
func newWebIdentity(bucketRegion string, transport http.RoundTripper) (*webIdentity, error) {
	w := &webIdentity{STSWebIdentity: credentials.STSWebIdentity{
		RoleARN: os.Getenv("AWS_ROLE_ARN"), GetWebIDTokenExpiry: readToken,
		// A redirect would take the token to another host.
		Client: &http.Client{Transport: transport, Timeout: stsTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}}
	if w.RoleARN == "" {
		return nil, errors.New(tokenFileVariable + " is set, but AWS_ROLE_ARN is not: set AWS_ROLE_ARN to the role that may use the bucket")
	}
	_, err := readToken()
	if err == nil {
		w.STSEndpoint, err = stsEndpoint(bucketRegion)
	}
	return w, err
}

// readToken reads the file anew each time, because Kubernetes replaces the token before it expires.
func readToken() (*credentials.WebIdentityToken, error) {
	path := os.Getenv(tokenFileVariable)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the token file named by %s: %w", tokenFileVariable, err)
	}
	token := strings.TrimSpace(string(raw))
	if token == "" {
		return nil, fmt.Errorf("the token file %s is empty", path)
	}
	return &credentials.WebIdentityToken{Token: token}, nil
}

var regionName = lazyregexp.New(`^[a-z0-9-]+$`)

// stsEndpoint returns the token service that the environment names, or else that of AWS in the region.
func stsEndpoint(bucketRegion string) (string, error) {
	for _, name := range []string{"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"} {
		if text := os.Getenv(name); text != "" {
			if u, err := url.Parse(text); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
				return "", errors.New(name + " must be a URL without a password, such as https://sts.example")
			}
			return text, nil
		}
	}
	switch region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), bucketRegion); {
	case !regionName.MatchString(region):
		return "", fmt.Errorf("cannot determine the token service's address, because %q is not a valid region: set AWS_REGION, or AWS_ENDPOINT_URL_STS", region)
	case strings.HasPrefix(region, "cn-"):
		return "https://sts." + region + ".amazonaws.com.cn", nil
	default:
		return "https://sts." + region + ".amazonaws.com", nil
	}
}

func (w *webIdentity) Retrieve() (credentials.Value, error) { return w.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext renews the credentials. It is called after four fifths of their lifetime. If the renewal
// fails, it returns the old credentials until they expire.
func (w *webIdentity) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := w.STSWebIdentity.RetrieveWithCredContext(cc)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("the response has no access keys") // the library would go on without a signature
	}
	if err == nil {
		w.last = v
		return v, nil
	}
	left := time.Until(w.last.Expiration)
	w.SetExpiration(time.Now().Round(0).Add(min(left, renewAgain)), 0) // by the wall clock, as the service judges
	if left > 0 {
		return w.last, nil
	}
	return credentials.Value{}, fmt.Errorf("the token service %s returned no credentials for the role %s: %w", w.STSEndpoint, w.RoleARN, err)
}
