// Package httpretry is the common retry policy for HTTP servers that limit the rate of requests, fail temporarily or
// break a connection. It never follows a redirect and never adds credentials, which is left to the http.Client above
// it. Every wait is bounded, and ends with its request's context.
package httpretry

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"gavel/internal/base/retry"
)

// Policy bounds the tries of one request. A field that is zero has its default.
type Policy struct {
	// Tries is the maximum number of attempts, 10 by default. With the default, a server that refuses 30 % of attempts
	// fails 6 requests in a million.
	Tries int
	// First is the mean length of the first pause, 100 ms by default. The mean doubles with each retry up to Most, 8 s by
	// default. The delay of a Retry-After header is added to the pause.
	First, Most time.Duration
	// Within limits how long after the first failure a retry may begin, 2 minutes by default. A request fails at once if
	// Retry-After asks for a longer wait.
	Within time.Duration
}

// ErrBusy is the error that callers wrap if the server still asked them to slow down after the last retry.
var ErrBusy = errors.New("the service is busy")

// Passing reports whether an HTTP status indicates a temporary failure, so that a retry may succeed.
func Passing(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
		status >= 500 && status != http.StatusNotImplemented && status != http.StatusHTTPVersionNotSupported && status != http.StatusInsufficientStorage
}

// series counts the failures of one request.
type series struct {
	Policy
	failures int
	began    time.Time
}

// next counts a failure, and returns the pause before the next try, or false if none follows.
// The pause is at least what the answer's header asks for. The header may be nil.
func (s *series) next(ctx context.Context, h http.Header) (time.Duration, bool) {
	if s.failures++; s.failures == 1 {
		s.began = time.Now()
	}
	mean := min(cmp.Or(s.First, 100*time.Millisecond)<<min(s.failures-1, 20), cmp.Or(s.Most, 8*time.Second))
	pause := retryAfter(h) + mean/2 + rand.N(mean)
	end := s.began.Add(cmp.Or(s.Within, 2*time.Minute))
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(end) {
		end = deadline
	}
	return pause, ctx.Err() == nil && s.failures < cmp.Or(s.Tries, 10) && pause < time.Until(end)
}

// wait counts a failure and sleeps until the next retry. It returns false if no retry is allowed.
func (s *series) wait(ctx context.Context) bool {
	pause, ok := s.next(ctx, nil)
	return ok && retry.Pause(ctx, pause)
}

// retryAfter reads the header Retry-After, which has seconds or a date (RFC 9110, 10.2.3).
func retryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	then, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date")) // the server's clock may differ from ours
	if err != nil {
		now = time.Now()
	}
	return min(max(then.Sub(now), 0), 24*time.Hour)
}
