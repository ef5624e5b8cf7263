// Package dial connects to registries of images, with the credentials that docker login stored for this process's user.
// It reads no image itself. Its errors say what the user can do.
package dial

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"gavel/internal/base/httpretry"
	"gavel/internal/base/webproxy"
	"gavel/internal/ociimage"
)

// Registry reads a reference, and returns a client for its registry. via may be nil.
func Registry(source string, via http.RoundTripper) (name.Reference, *remote.Puller, error) {
	ref, err := name.ParseReference(source)
	if err != nil {
		return nil, nil, ociimage.Refuse("%v; write HOST/NAME:TAG or HOST/NAME@sha256:...", err)
	}
	if via == nil {
		via = webproxy.Named(remote.DefaultTransport.(*http.Transport).Clone())
	}
	puller, err := remote.NewPuller(remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithUserAgent("gavel"), remote.WithTransport(retryTransport{via}),
		remote.WithRetryStatusCodes(), remote.WithRetryBackoff(remote.Backoff{Steps: 1})) // the library repeats nothing itself
	return ref, puller, err
}

// retryTransport retries the HTTP requests of a pull, including token requests and redirected requests.
type retryTransport struct{ via http.RoundTripper }

func (p retryTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	first := q
	for first.Response != nil {
		first = first.Response.Request
	}
	return (&httpretry.Transport{Base: p.via, Verified: strings.Contains(first.URL.Path, "/blobs/sha")}).RoundTrip(q)
}

// Busy reports whether err means that a registry answered every try with a temporary HTTP error.
func Busy(err error) bool {
	answer, ok := errors.AsType[*transport.Error](err)
	return ok && httpretry.Passing(answer.StatusCode)
}

// Explain describes an error of a registry. If the registry lacks something, the
// error wraps fs.ErrNotExist. If the registry refuses access, the error says what to do.
func Explain(err error) error {
	if answer, ok := errors.AsType[*transport.Error](err); ok {
		switch answer.StatusCode {
		case http.StatusNotFound:
			return fmt.Errorf("the registry does not have this image: %w: %w", fs.ErrNotExist, err)
		case http.StatusUnauthorized, http.StatusForbidden:
			return fmt.Errorf("the registry refuses access to this image, or does not have it; check the image's name, or log in with docker login: %w", err)
		}
	}
	return fmt.Errorf("querying the registry: %w", err)
}
