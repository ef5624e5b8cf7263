//go:build !js

package tlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"gavel/internal/base/retry"
	"gavel/internal/base/webproxy"
)

// ErrPrivate says that the log's server shows a file only to the farm's members.
var ErrPrivate = errors.New("the farm shows its log's entries only to its members. A member reads them with --farm in place of --url, and can hand out a copy from gavel audit export. The admin can publish them with --public-log")

// HTTPSource reads a log from its URL, such as https://farm.example/log. If client is nil,
// requests time out after a minute.
func HTTPSource(base string, client *http.Client) Source {
	if client == nil {
		client = &http.Client{Transport: webproxy.Default(), Timeout: time.Minute}
	}
	return &httpSource{strings.TrimSuffix(base, "/"), client}
}

type httpSource struct {
	base   string
	client *http.Client
}

func (h *httpSource) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	if err := checkPath(path); err != nil {
		return nil, fmt.Errorf("reading from log %s: %w", h.base, err)
	}
	u, err := url.Parse(h.base + "/" + path)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("reading from log %q: not an http or https URL", h.base)
	}
	// An audit reads thousands of files, and one brief failure must not end it.
	for try := 1; ; try++ {
		content, again, err := h.get(ctx, u.String(), limit)
		if err == nil || !again || try == httpTries || ctx.Err() != nil {
			return content, err
		}
		retry.Pause(ctx, time.Duration(try)*httpPause) // if ctx has ended, the next request says so
	}
}

// get makes one request. again says that it may succeed if it is repeated.
func (h *httpSource) get(ctx context.Context, u string, limit int64) (content []byte, again bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return nil, false, fmt.Errorf("reading from log %s: %w", h.base, err)
	}
	response, err := h.client.Do(request)
	if err != nil {
		return nil, true, fmt.Errorf("reading from log: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	switch status := response.StatusCode; {
	case status == http.StatusNotFound:
		return nil, false, fmt.Errorf("reading %s: %w", u, fs.ErrNotExist)
	case status == http.StatusUnauthorized:
		return nil, false, fmt.Errorf("reading %s: %w", u, ErrPrivate)
	case status != http.StatusOK:
		return nil, status == http.StatusTooManyRequests || status >= http.StatusInternalServerError, fmt.Errorf("reading %s: the server answered %s", u, response.Status)
	}
	if content, err = readBounded(response.Body, limit); err != nil {
		return nil, !errors.Is(err, ErrTooLarge), fmt.Errorf("reading %s: %w", u, err)
	}
	return content, false, nil
}
