package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/retry"
)

// ErrAbsent says that a registry answered that it does not have what was asked for.
var ErrAbsent = errors.New("is not available")

// ErrUnknown says that a registry wants to know who asks (401).
var ErrUnknown = errors.New("wants credentials")

// errSilent says that a registry has sent nothing for the client's Patience.
var errSilent = errors.New("the registry does not answer")

// answerError is the error for an answer that has not what was asked for.
type answerError struct {
	host, status string
	code         int
	after        time.Duration // how long the registry wants to be left alone
	text         string        // the answer's first line, if it is text
}

func (e *answerError) Error() string {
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

// Is makes 404 and 410 ErrAbsent, and 401 ErrUnknown.
func (e *answerError) Is(target error) bool {
	return target == ErrAbsent && (e.code == http.StatusNotFound || e.code == http.StatusGone) || target == ErrUnknown && e.code == http.StatusUnauthorized
}

// lasting reports whether the same request would get the same answer again.
func lasting(err error) bool {
	var answer *answerError
	if errors.As(err, &answer) {
		return answer.code < 500 && answer.code != http.StatusTooManyRequests && answer.code != http.StatusRequestTimeout
	}
	var here *fs.PathError // such as a full disk
	if errors.As(err, &here) || errors.Is(err, errTooLarge) {
		return true
	}
	var unknown *net.DNSError
	return errors.As(err, &unknown) && unknown.IsNotFound
}

// Get returns a small document, such as a registry's index, of at most limit bytes. Its sources
// are tried in order. The error wraps ErrAbsent if none has it.
func (c *Client) Get(ctx context.Context, from []Source, limit int64) ([]byte, error) {
	err := fmt.Errorf("the file %w, because no registry is configured for it", ErrAbsent)
	for _, s := range from {
		var content []byte
		err = c.again(ctx, func(ctx context.Context) error {
			body, _, err := c.open(ctx, s, 0, "")
			if err != nil {
				return err
			}
			defer body.Close()
			content, err = io.ReadAll(io.LimitReader(body, limit+1))
			return err
		})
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

// again calls try until it succeeds, or fails in a way that lasts, or has failed too often.
func (c *Client) again(ctx context.Context, try func(context.Context) error) error {
	pause := c.Pause
	for n := 1; ; n++ {
		err := try(ctx)
		if err == nil || ctx.Err() != nil || lasting(err) || n == attempts {
			return err
		}
		wait := pause/2 + rand.N(pause+1)
		var answer *answerError
		if errors.As(err, &answer) {
			wait = max(wait, min(answer.after, maxPause))
		}
		if !retry.Pause(ctx, wait) {
			return ctx.Err()
		}
		pause *= 2
	}
}

// open asks a source for its content from the byte at on. validator is the ETag of what is here
// of it. The size is that of the whole, or -1; begun says whether the content begins at byte at
// and not at 0.
func (c *Client) open(ctx context.Context, s Source, at int64, validator string) (io.ReadCloser, *start, error) {
	client, err := c.transports.client(s.Via)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watch := time.AfterFunc(c.Patience, func() { cancel(errSilent) })
	fail := func(err error) (io.ReadCloser, *start, error) {
		watch.Stop()
		if errors.Is(context.Cause(ctx), errSilent) {
			err = c.silent(s)
		}
		cancel(nil)
		return nil, nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
	if err != nil { // its text has the URL, which may have a password
		return fail(errors.New("the address in your settings is not a URL"))
	}
	maps.Copy(request.Header, s.Header)
	request.Header.Set("User-Agent", "gavel")
	if at > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", at))
		if validator != "" {
			request.Header.Set("If-Range", validator)
		}
	}
	answer, err := client.Do(request)
	if err != nil {
		var inner *url.Error // its text has the URL, which may have a password
		if errors.As(err, &inner) {
			err = inner.Err
		}
		return fail(fmt.Errorf("sending a request to %s: %w", host(s.URL), err))
	}
	got := &start{size: answer.ContentLength, etag: strongETag(answer.Header), page: strings.Contains(answer.Header.Get("Content-Type"), "html")}
	switch {
	case answer.StatusCode == http.StatusPartialContent && at > 0:
		got.at = at
		if got.size >= 0 {
			got.size += at
		}
	case answer.StatusCode != http.StatusOK:
		e := &answerError{host: host(s.URL), status: answer.Status, code: answer.StatusCode, text: firstLine(answer)}
		if seconds, err := strconv.Atoi(answer.Header.Get("Retry-After")); err == nil {
			e.after = time.Duration(min(seconds, int(maxPause/time.Second))) * time.Second
		}
		answer.Body.Close()
		return fail(e)
	}
	return &patient{body: answer.Body, watch: watch, patience: c.Patience, cancel: cancel, ctx: ctx, silent: func() error { return c.silent(s) }}, got, nil
}

// start says where an answer's content begins.
type start struct {
	at, size int64
	etag     string
	page     bool // it is a web page
}

// strongETag returns an ETag that stands for exactly these bytes.
func strongETag(h http.Header) string {
	if tag := h.Get("ETag"); !strings.HasPrefix(tag, "W/") {
		return tag
	}
	return ""
}

func (c *Client) silent(s Source) error {
	return fmt.Errorf("%s has sent nothing for %s", host(s.URL), c.Patience)
}

// patient is the body of an answer. Reading ends if nothing comes for some time.
type patient struct {
	body     io.ReadCloser
	watch    *time.Timer
	patience time.Duration
	cancel   context.CancelCauseFunc
	ctx      context.Context
	silent   func() error
}

func (p *patient) Read(b []byte) (int, error) {
	n, err := p.body.Read(b)
	if n > 0 {
		p.watch.Reset(p.patience)
	}
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(p.ctx), errSilent) {
		err = p.silent()
	}
	return n, err
}

func (p *patient) Close() error {
	p.watch.Stop()
	p.cancel(nil)
	return p.body.Close()
}

// firstLine returns the first line of an answer's text, which often says what is wrong.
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
func Shown(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "a URL that cannot be read"
	}
	u.User, u.RawQuery, u.Fragment = nil, "", ""
	return u.String()
}
