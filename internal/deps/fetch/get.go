package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"gavel/internal/base/httpretry"
	"gavel/internal/base/packagelocks"
)

// ErrAbsent says that a registry does not have the requested file.
var ErrAbsent = errors.New("is not available")

// ErrUnknown says that a registry requires authentication (HTTP status 401).
var ErrUnknown = errors.New("wants credentials")

// statusError is the error for an HTTP response with an unexpected status.
type statusError struct {
	host, status string
	code         int
	text         string // the answer's first line, if it is text
}

func (e *statusError) Error() string {
	out := fmt.Sprintf("%s answers %s", e.host, e.status)
	switch e.code {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		out += ": it wants other credentials than your settings have for it"
	case http.StatusNotFound, http.StatusGone:
		out += ": it does not have this file"
	}
	if e.text != "" {
		out += fmt.Sprintf(" (%s)", e.text)
	}
	return out
}

// Is reports whether the error matches target. The statuses 404 and 410 match ErrAbsent, and 401 matches ErrUnknown.
func (e *statusError) Is(target error) bool {
	return target == ErrAbsent && (e.code == http.StatusNotFound || e.code == http.StatusGone) || target == ErrUnknown && e.code == http.StatusUnauthorized
}

// Get returns a small document, such as a registry's index, of at most limit bytes. Its sources
// are tried in order. The error wraps ErrAbsent if none has it.
func (c *Client) Get(ctx context.Context, from []Source, limit int64) ([]byte, error) {
	err := fmt.Errorf("the file %w, because no registry is configured for it", ErrAbsent)
	for _, s := range from {
		var content []byte
		var body io.ReadCloser
		if body, _, err = c.open(ctx, s, 0, false); err == nil {
			content, err = io.ReadAll(io.LimitReader(body, limit+1))
			body.Close()
		}
		if err == nil && int64(len(content)) > limit {
			return nil, fmt.Errorf("%s sends more than %d bytes", Shown(s.URL), limit)
		}
		if err == nil {
			return content, nil
		}
		if !s.Skip && !errors.Is(err, ErrAbsent) {
			break
		}
	}
	return nil, err
}

// open requests a source's content, starting at the byte offset `at`. It waits and retries if the source is busy, and
// the returned body resumes after a broken connection. verified says that the caller checks the content's hash.
func (c *Client) open(ctx context.Context, s Source, at int64, verified bool) (io.ReadCloser, *responseInfo, error) {
	way, err := c.transports.get(s.Via)
	if err != nil {
		return nil, nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
	if err != nil { // its text has the URL, which may have a password
		return nil, nil, errors.New("the address in your settings is not a URL")
	}
	maps.Copy(request.Header, s.Header)
	request.Header.Set("User-Agent", "gavel")
	if at > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", at))
	}
	client := http.Client{CheckRedirect: checkRedirect, Transport: &httpretry.Transport{
		Base: idleTimeoutTransport{way, c.Timeout}, Policy: httpretry.Policy{First: c.Pause}, Verified: verified,
	}}
	answer, err := client.Do(request)
	if err != nil {
		if inner, ok := errors.AsType[*url.Error](err); ok { // its text has the URL, which may have a password
			err = inner.Err
		}
		return nil, nil, fmt.Errorf("sending a request to %s: %w", host(s.URL), err)
	}
	got := &responseInfo{size: answer.ContentLength, page: strings.Contains(answer.Header.Get("Content-Type"), "html")}
	switch {
	case answer.StatusCode == http.StatusPartialContent && at > 0:
		got.at = at
		if got.size >= 0 {
			got.size += at
		}
	case answer.StatusCode != http.StatusOK:
		defer answer.Body.Close()
		return nil, nil, &statusError{host: host(s.URL), status: answer.Status, code: answer.StatusCode, text: firstLine(answer)}
	}
	return answer.Body, got, nil
}

// responseInfo describes a response: `at` is the offset at which its content begins, and size is the size of the whole file,
// or -1 if unknown.
type responseInfo struct {
	at, size int64
	page     bool // it is a web page
}

// firstLine returns the first line of a plain-text response, which often explains the error.
func firstLine(r *http.Response) string {
	if kind := r.Header.Get("Content-Type"); !strings.HasPrefix(kind, "text/plain") {
		return ""
	}
	raw, _ := io.ReadAll(io.LimitReader(r.Body, maxShownBytes))
	line, _, _ := strings.Cut(strings.TrimSpace(string(raw)), "\n")
	line = strings.Map(func(c rune) rune {
		if c < ' ' || c == 0x7f || c == 0xfffd {
			return -1
		}
		return c
	}, line)
	if strings.EqualFold(line, http.StatusText(r.StatusCode)) {
		return ""
	}
	return line
}

func host(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return Shown(address)
	}
	return u.Host
}

// Shown returns a URL without its password and query, for messages.
func Shown(address string) string { return packagelocks.Shown(address) }
