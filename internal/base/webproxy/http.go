package webproxy

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync"
)

var shared struct {
	sync.Once
	http.RoundTripper
}

// Default returns a shared copy of http.DefaultTransport that is wrapped by Named. It is created on first use, so that
// the proof checker for browsers does not link an HTTP client.
func Default() http.RoundTripper {
	shared.Do(func() { shared.RoundTripper = Named(http.DefaultTransport.(*http.Transport).Clone()) })
	return shared.RoundTripper
}

// Named returns t as a transport that fails with an *Error if its proxy refuses or cannot be reached. By itself,
// net/http reports a refusal as "Forbidden". Named changes t, so call it before t is used.
func Named(t *http.Transport) http.RoundTripper {
	t.OnProxyConnectResponse = func(_ context.Context, proxy *url.URL, q *http.Request, answer *http.Response) error {
		if err := refusal(answer); err != nil {
			return &Error{proxy, q.Host, err}
		}
		return nil
	}
	return named{t}
}

type named struct{ *http.Transport }

func (t named) RoundTrip(q *http.Request) (*http.Response, error) {
	answer, err := t.Transport.RoundTrip(q)
	if failed := new(net.OpError); errors.As(err, &failed) && failed.Op == "proxyconnect" {
		if proxy, _ := t.Proxy(q); proxy != nil {
			err = &Error{proxy, q.URL.Host, failed.Err}
		}
	}
	return answer, err
}
