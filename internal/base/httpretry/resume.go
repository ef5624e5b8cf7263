package httpretry

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// errChanged means that a download cannot be resumed, because the content on the server has changed.
var errChanged = errors.New("the content has changed meanwhile")

// ErrExpired says that a download cannot go on, because its token or signed address is no longer accepted.
var ErrExpired = errors.New("the download's permission has expired")

// resumingBody is the response body of a GET that survives a broken connection. It requests the remaining bytes with a Range
// header. If the server sends the whole body again, it skips the bytes that were already read, and checks that they are
// unchanged.
type resumingBody struct {
	transport *Transport
	request   *http.Request
	status    int
	size      int64  // of the body, or -1
	etag      string // empty unless it is strong
	ranges    bool   // whether the rest may be asked for with Range
	series    series // starts anew whenever bytes arrive
	read      int64
	sum       uint32 // the CRC of the bytes that were read
	err       error  // has ended the body

	mu     sync.Mutex // guards the following against Close
	body   io.ReadCloser
	closed bool
}

func resume(t *Transport, request *http.Request, answer *http.Response) *resumingBody {
	r := &resumingBody{transport: t, request: request, status: answer.StatusCode, size: answer.ContentLength, series: series{Policy: t.Policy}, body: answer.Body}
	if tag := answer.Header.Get("ETag"); !strings.HasPrefix(tag, "W/") {
		r.etag = tag
	}
	// The caller's own Range may be signed, and offsets in unpacked bytes mean nothing to the server.
	r.ranges = (r.etag != "" || t.Verified) && request.Header.Get("Range") == "" && !answer.Uncompressed
	return r
}

func (r *resumingBody) Read(p []byte) (int, error) {
	for r.err == nil {
		n, err := r.body.Read(p)
		if n > 0 {
			r.read, r.sum, r.series.failures = r.read+int64(n), crc32.Update(r.sum, crc32.IEEETable, p[:n]), 0
		}
		switch {
		case err == nil:
			return n, nil
		case r.read == r.size, err == io.EOF && r.size < 0:
			r.err = io.EOF
		case err == io.EOF: // a server may send less than the range that was asked for
			r.err = r.reconnect(io.ErrUnexpectedEOF)
		default:
			r.err = r.reconnect(err)
		}
		if n > 0 {
			return n, r.err
		}
	}
	return 0, r.err
}

// reconnect repeats the request after a read of the body has failed, and continues with the new response's body. The
// argument `cut` is the error of that read. reconnect returns an error if the download cannot be resumed.
func (r *resumingBody) reconnect(cut error) error {
	for r.replace(http.NoBody) && r.series.wait(r.request.Context()) {
		request := r.request.Clone(r.request.Context())
		if r.ranges && r.read > 0 {
			request.Header.Set("Range", fmt.Sprintf("bytes=%d-", r.read))
			if r.etag != "" {
				request.Header.Set("If-Range", r.etag)
			}
		}
		answer, err := r.transport.send(request, &r.series)
		if err != nil || !r.replace(answer.Body) {
			continue
		}
		tag := answer.Header.Get("ETag")
		switch {
		case answer.StatusCode == http.StatusPartialContent && r.status == http.StatusOK:
			if r.etag != "" && tag != "" && tag != r.etag { // S3 ignores If-Range
				return fmt.Errorf("%w, and %w", cut, errChanged)
			}
			if r.ranges && strings.HasPrefix(answer.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", r.read)) {
				_, total, _ := strings.Cut(answer.Header.Get("Content-Range"), "/")
				if size, err := strconv.ParseInt(total, 10, 64); err == nil && r.size < 0 { // the range may end before the body does
					r.size = size
				}
				return nil
			}
			r.ranges = false
		case answer.StatusCode == r.status:
			skipped := crc32.NewIEEE()
			if _, err := io.CopyN(skipped, answer.Body, r.read); err != nil && err != io.EOF {
				continue
			}
			if skipped.Sum32() != r.sum {
				return fmt.Errorf("%w, and %w", cut, errChanged)
			}
			r.size = answer.ContentLength
			return nil
		case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
			return fmt.Errorf("%w, and %w", cut, ErrExpired)
		case r.ranges && !Passing(answer.StatusCode):
			r.ranges = false // the server may refuse only the Range
		default:
			return fmt.Errorf("%w, and the next request got %s", cut, answer.Status)
		}
	}
	return cut
}

// replace closes the body, and puts another in its place. It returns false after Close.
func (r *resumingBody) replace(body io.ReadCloser) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.body.Close()
	r.body = body
	if r.closed {
		body.Close()
	}
	return !r.closed
}

func (r *resumingBody) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	return r.body.Close()
}
