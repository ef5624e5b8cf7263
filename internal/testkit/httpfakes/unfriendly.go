package httpfakes

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
)

// This file makes a test's HTTP server behave like a busy service: it throttles, redirects and cuts connections. Its
// faults follow counters, so a test can rely on them.

// Unfriendly wraps a handler. Set its fields before the first request. "The first" requests are
// counted for each method and URL, and meet the faults in the order of the fields.
type Unfriendly struct {
	Next http.Handler
	// Only chooses the requests that meet faults. Nil chooses all.
	Only func(*http.Request) bool

	// Drop closes the connection of the first Drop requests without an answer.
	Drop int
	// Refuse refuses the next Refuse requests.
	Refuse int
	// Percent refuses this share of all requests, evenly spread.
	Percent int
	// Status is that of a refusal, 429 by default. RetryAfter is its header, and Body its body.
	Status           int
	RetryAfter, Body string

	// RedirectTo is the address of another server, such as http://127.0.0.1:1234. A GET is sent there with 307.
	RedirectTo string

	// CutAfter cuts the connection when the body of an answer to a GET has more bytes than this.
	CutAfter int
	// Cuts limits the cuts for each URL. Zero is no limit, so only a client that sends Range gets the whole.
	Cuts int
	// IgnoreRange sends the whole content to a request with Range.
	IgnoreRange bool

	// These count what has happened. Ranged counts the requests with Range.
	Requests, Dropped, Refused, Redirected, Cut, Ranged atomic.Int64

	mu         sync.Mutex
	seen, cuts map[string]int
	share      int
}

func (h *Unfriendly) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.Only != nil && !h.Only(r) {
		h.Next.ServeHTTP(w, r)
		return
	}
	h.Requests.Add(1)
	if r.Header.Get("Range") != "" {
		h.Ranged.Add(1)
	}
	key := r.Method + " " + r.URL.RequestURI()
	n, busy, mayCut := h.count(key)
	switch {
	case n <= h.Drop:
		h.Dropped.Add(1)
		panic(http.ErrAbortHandler)
	case n <= h.Drop+h.Refuse || busy:
		h.refuse(w, r)
		return
	case h.RedirectTo != "" && r.Method == http.MethodGet:
		h.Redirected.Add(1)
		http.Redirect(w, r, h.RedirectTo+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		return
	}
	if h.IgnoreRange {
		r.Header.Del("Range")
	}
	if mayCut && r.Method == http.MethodGet {
		w = &cutter{ResponseWriter: w, h: h, key: key, left: h.CutAfter}
	}
	h.Next.ServeHTTP(w, r)
}

// count returns the number of a request among its equals, whether Percent refuses it, and whether it may be cut.
func (h *Unfriendly) count(key string) (n int, busy, mayCut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.seen == nil {
		h.seen, h.cuts = map[string]int{}, map[string]int{}
	}
	h.seen[key]++
	if h.share += h.Percent; h.share >= 100 {
		h.share, busy = h.share-100, true
	}
	return h.seen[key], busy, h.CutAfter > 0 && (h.Cuts == 0 || h.cuts[key] < h.Cuts)
}

func (h *Unfriendly) refuse(w http.ResponseWriter, r *http.Request) {
	h.Refused.Add(1)
	_, _ = io.Copy(io.Discard, r.Body)
	if h.RetryAfter != "" {
		w.Header().Set("Retry-After", h.RetryAfter)
	}
	status := h.Status
	if status == 0 {
		status = http.StatusTooManyRequests
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, h.Body)
}

// cutter ends the connection in the middle of a body.
type cutter struct {
	http.ResponseWriter
	h    *Unfriendly
	key  string
	left int
}

func (c *cutter) Write(p []byte) (int, error) {
	if len(p) <= c.left {
		c.left -= len(p)
		return c.ResponseWriter.Write(p)
	}
	c.h.mu.Lock()
	c.h.cuts[c.key]++
	c.h.mu.Unlock()
	c.h.Cut.Add(1)
	_, _ = c.ResponseWriter.Write(p[:c.left])
	_ = http.NewResponseController(c.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}
