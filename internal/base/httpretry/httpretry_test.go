package httpretry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/testkit/httpfakes"
)

func content(seed byte) []byte {
	b := make([]byte, 10_000)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func serve(w http.ResponseWriter, r *http.Request, etag string, b []byte) {
	if etag != "" {
		w.Header().Set("ETag", etag)
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
}

func get(t *testing.T, h http.Handler, verified bool) ([]byte, int, error) {
	server := httptest.NewServer(h)
	defer server.Close()
	client := http.Client{Transport: &Transport{Base: server.Client().Transport, Policy: Policy{Tries: 5, First: time.Microsecond}, Verified: verified}}
	answer, err := client.Get(server.URL)
	if err != nil {
		return nil, 0, err
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	return b, answer.StatusCode, err
}

func TestADownloadFromAnUnfriendlyServer(t *testing.T) {
	for name, c := range map[string]struct {
		h                *httpfakes.Unfriendly
		etag             string
		verified, fails  bool
		requests, ranged int64
	}{
		"dropped and refused":         {h: &httpfakes.Unfriendly{Drop: 2, Refuse: 2}, requests: 5},
		"always refused":              {h: &httpfakes.Unfriendly{Percent: 100, Status: 503}, fails: true, requests: 5},
		"forbidden":                   {h: &httpfakes.Unfriendly{Refuse: 1, Status: 403}, fails: true, requests: 1},
		"told to wait for an hour":    {h: &httpfakes.Unfriendly{Refuse: 1, RetryAfter: "3600"}, fails: true, requests: 1},
		"more cuts than tries":        {h: &httpfakes.Unfriendly{CutAfter: 1000}, etag: `"a"`, requests: 10, ranged: 9},
		"cut and refused":             {h: &httpfakes.Unfriendly{CutAfter: 5000, Percent: 50}, etag: `"a"`, requests: 3, ranged: 2},
		"cut, and Range is ignored":   {h: &httpfakes.Unfriendly{CutAfter: 1000, Cuts: 2, IgnoreRange: true}, etag: `"a"`, requests: 3, ranged: 2},
		"cut, with a weak ETag":       {h: &httpfakes.Unfriendly{CutAfter: 1000, Cuts: 1}, etag: `W/"a"`, requests: 2},
		"cut, and checked by digest":  {h: &httpfakes.Unfriendly{CutAfter: 5000}, verified: true, requests: 2, ranged: 1},
		"always cut at the same byte": {h: &httpfakes.Unfriendly{CutAfter: 1000}, fails: true, requests: 5},
	} {
		c.h.Next = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, c.etag, content(0)) })
		got, status, err := get(t, c.h, c.verified)
		if whole := err == nil && status == 200 && bytes.Equal(got, content(0)); whole == c.fails || c.fails && err == nil && status == 200 {
			t.Errorf("%s: %d bytes, status %d, %v", name, len(got), status, err)
		}
		if n, ranged := c.h.Requests.Load(), c.h.Ranged.Load(); n != c.requests || ranged != c.ranged {
			t.Errorf("%s: %d requests, %d with Range; want %d and %d", name, n, ranged, c.requests, c.ranged)
		}
	}
}

func TestPartsOfTwoContentsAreNeverJoined(t *testing.T) {
	for _, tags := range [][2]string{{}, {`"a"`, `"b"`}} {
		for _, ifRange := range []bool{true, false} {
			var n atomic.Int32
			_, _, err := get(t, &httpfakes.Unfriendly{CutAfter: 1000, Cuts: 1, Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !ifRange {
					r.Header.Del("If-Range")
				}
				i := min(n.Add(1)-1, 1)
				serve(w, r, tags[i], content(byte(i)))
			})}, false)
			if !errors.Is(err, errChanged) {
				t.Errorf("ETags %q, If-Range %v: %v", tags, ifRange, err)
			}
		}
	}
}

type answerer func(*http.Request) *http.Response

func (a answerer) RoundTrip(r *http.Request) (*http.Response, error) { return a(r), nil }

func TestPausesAndBodies(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		header         http.Header
		deadline       time.Duration
		tries          int
		least, longest time.Duration
	}{
		"backoff":    {nil, time.Hour, 10, 14 * s, 44 * s},
		"seconds":    {http.Header{"Retry-After": {"50"}}, time.Hour, 3, 100 * s, 101 * s},
		"a date":     {http.Header{"Retry-After": {"Sun, 06 Nov 1994 08:49:50 GMT"}, "Date": {"Sun, 06 Nov 1994 08:49:00 GMT"}}, time.Hour, 3, 100 * s, 101 * s},
		"a deadline": {http.Header{"Retry-After": {"50"}}, 10 * s, 1, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			tries, began := 0, time.Now()
			request, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://server.invalid", strings.NewReader("body"))
			answer, err := (&Transport{Base: answerer(func(r *http.Request) *http.Response {
				if b, _ := io.ReadAll(r.Body); string(b) == "body" {
					tries++
				}
				return &http.Response{StatusCode: 503, Header: c.header, Body: http.NoBody}
			})}).RoundTrip(request)
			if took := time.Since(began); err != nil || answer.StatusCode != 503 || tries != c.tries || took < c.least || took > c.longest {
				t.Errorf("%s: %d tries in %v, %v", name, tries, took, err)
			}
		})
	}
}

func FuzzRetryAfter(f *testing.F) {
	f.Add("4294967295", "")
	f.Add("Fri, 31 Dec 9999 23:59:59 GMT", "Sun, 06 Nov 1994 08:49:00 GMT")
	f.Fuzz(func(t *testing.T, after, date string) {
		if pause, ok := new(series).next(t.Context(), http.Header{"Retry-After": {after}, "Date": {date}}); pause <= 0 || ok && pause > 2*time.Minute {
			t.Errorf("a pause of %v", pause)
		}
	})
}

// The first answer has no length, so only Content-Range says that a short range is not the end.
func TestAShortRangeDoesNotEndABodyWithoutALength(t *testing.T) {
	all := content(0)
	got, _, err := get(t, &httpfakes.Unfriendly{Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"a"`)
		var from int
		if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err != nil {
			_, _ = w.Write(all[:1000])
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
		to := min(from+4000, len(all))
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, to-1, len(all)))
		w.WriteHeader(http.StatusPartialContent)
		_, _ = w.Write(all[from:to])
	})}, false)
	if err != nil || !bytes.Equal(got, all) {
		t.Errorf("%d of %d bytes, %v", len(got), len(all), err)
	}
}
