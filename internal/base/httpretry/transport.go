package httpretry

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"

	"gavel/internal/base/retry"
)

// Transport is an http.RoundTripper that retries a request after a temporary failure status (see Passing) or a broken
// connection. It resumes the body of a GET where the connection broke. All requests must be safe to repeat, and a
// request with a body is retried only if it has GetBody. A server that cannot be reached is not retried. After the last
// attempt, the caller gets that attempt's response or error.
type Transport struct {
	// Base sends each try.
	Base http.RoundTripper
	Policy
	// Verified is true if the caller checks each body against a digest. A download is then resumed with Range even if the
	// server gave no strong ETag.
	Verified bool
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := t.send(request, &series{Policy: t.Policy})
	if err == nil && request.Method == http.MethodGet && (answer.StatusCode == http.StatusOK || answer.StatusCode == http.StatusPartialContent) {
		answer.Body = resume(t, request, answer)
	}
	return answer, err
}

// send retries a request until the outcome is not a temporary failure, or s allows no more retries.
func (t *Transport) send(request *http.Request, s *series) (*http.Response, error) {
	ctx, body := request.Context(), request.Body
	for {
		var connected atomic.Bool
		try := request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}))
		try.Body = body
		answer, err := t.Base.RoundTrip(try)
		var header http.Header
		passing := connected.Load() || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) // also in TLS's handshake
		if err == nil {
			header, passing, answer.Request = answer.Header, Passing(answer.StatusCode), request
		}
		hasBody := body != nil && body != http.NoBody
		if !passing || hasBody && request.GetBody == nil {
			return answer, err
		}
		pause, ok := s.next(ctx, header)
		if !ok {
			return answer, err
		}
		if err == nil {
			if 0 < answer.ContentLength && answer.ContentLength <= 4<<10 {
				_, _ = io.Copy(io.Discard, answer.Body) // so that the connection is used again
			}
			answer.Body.Close()
		}
		if !retry.Pause(ctx, pause) {
			return nil, ctx.Err()
		}
		if hasBody {
			if body, err = request.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}
