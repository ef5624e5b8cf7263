package citokens

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gavel/internal/base/httpretry"
	"gavel/internal/base/webproxy"
)

const (
	// keepFor is how long a fetched document or a failure is cached. A new or withdrawn key of the issuer can go unnoticed
	// for that long.
	keepFor      = 10 * time.Second
	fetchTimeout = 5 * time.Second
	// fetchTries is how many times a fetch is tried while the issuer is busy. The pauses between tries fit into
	// fetchTimeout.
	fetchTries = 6
	// maxDocumentBytes limits the size of an issuer's document. A key set has only a few KiB.
	maxDocumentBytes = 1 << 20
)

// site caches the OpenID documents of one issuer.
type site struct {
	issuer string

	mu        sync.Mutex // held during a fetch, so that callers share it
	documents map[string]document
}

type document struct {
	body  []byte
	err   error
	asked time.Time
}

// get returns a document of the issuer's own host.
func (s *site) get(q *http.Request, now time.Time) ([]byte, error) {
	if !strings.HasPrefix(s.issuer+"/", q.URL.Scheme+"://"+q.URL.Host+"/") {
		return nil, fmt.Errorf("issuer %s serves its keys from another host, but the farm contacts only the issuer's own host", s.issuer)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.documents, func(_ string, d document) bool { return now.Round(0).Sub(d.asked).Abs() >= keepFor }) // a sleep counts too
	d, ok := s.documents[q.URL.String()]
	if !ok {
		d.asked = now
		d.body, d.err = fetch(q)
		s.documents[q.URL.String()] = d
	}
	return d.body, d.err
}

// fetch downloads a document without following redirects. It continues if the caller gives up, because other callers
// share the result.
func fetch(q *http.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	r, err := (&httpretry.Transport{Base: webproxy.Default(), Policy: httpretry.Policy{Tries: fetchTries}}).RoundTrip(q.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the response has HTTP status %d", r.StatusCode)
	}
	return io.ReadAll(io.LimitReader(r.Body, maxDocumentBytes))
}

// tokenTransport is the HTTP transport through which go-oidc reads an issuer's cached documents while it checks one token.
type tokenTransport struct {
	site   *site
	now    time.Time
	failed atomic.Bool // go-oidc does not tell a failed fetch from a wrong signature
}

// RoundTrip implements http.RoundTripper.
func (v *tokenTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	body, err := v.site.get(q, v.now)
	if err != nil {
		v.failed.Store(true)
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body)), Request: q}, nil
}
