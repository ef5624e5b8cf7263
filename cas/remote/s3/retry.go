package s3

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7"

	"gavel/internal/base/httpretry"
)

// policy is the retry policy for requests. Its pauses are short, so that a health probe gets a dozen tries. All tries
// together take about 15 s.
var policy = httpretry.Policy{Tries: 20, First: 50 * time.Millisecond, Most: time.Second}

// heldBytes is the largest request body that is kept in memory for a retry.
const heldBytes = 1 << 20

// largeBody lets a retry read the body of a large write again. It is passed in the request's context, under the key
// largeBody{}.
type largeBody struct {
	content   io.ReaderAt
	partBytes int64
}

// put writes an object. Large content is sent as it is, without signed chunks, so that each part can be read again.
func (b *bucket) put(ctx context.Context, object string, r io.Reader, size int64) error {
	var options minio.PutObjectOptions
	if content, ok := r.(io.ReaderAt); ok && size > heldBytes {
		_, partBytes, _, _ := minio.OptimalPartInfo(size, 0) // PutObject refuses the same sizes
		ctx, options.DisableContentSha256 = context.WithValue(ctx, largeBody{}, largeBody{content, partBytes}), true
		options.SendContentMd5 = b.client.EndpointURL().Scheme == "http" // nothing else guards the bytes on their way
	}
	_, err := b.client.PutObject(ctx, b.at.Host, object, r, size, options)
	return classifyError(err)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(q *http.Request) (*http.Response, error) { return f(q) }

// withRetries returns a transport that retries requests according to policy. It sets each request's GetBody, which the S3
// library leaves nil.
func withRetries(base http.RoundTripper) http.RoundTripper {
	tries := &httpretry.Transport{Policy: policy, Base: roundTripper(func(q *http.Request) (*http.Response, error) {
		a, err := base.RoundTrip(q)
		if err == nil && q.Method == http.MethodPut && a.StatusCode == http.StatusTooManyRequests && a.Header.Get("Retry-After") == "" {
			a.Header.Set("Retry-After", "1") // R2 and GCS take one write a second to a key
		}
		return a, err
	})}
	return roundTripper(func(q *http.Request) (*http.Response, error) {
		if q.Body == nil || q.GetBody != nil {
			return tries.RoundTrip(q)
		}
		defer q.Body.Close()
		l, ok := q.Context().Value(largeBody{}).(largeBody)
		part, _ := strconv.ParseInt(q.URL.Query().Get("partNumber"), 10, 64)
		offset, size := max(part-1, 0)*l.partBytes, q.ContentLength
		if !ok || q.Method != http.MethodPut {
			held, err := io.ReadAll(q.Body)
			if err != nil {
				return nil, err
			}
			l.content, offset, size = bytes.NewReader(held), 0, int64(len(held))
		}
		q = q.WithContext(q.Context())
		q.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(l.content, offset, size)), nil }
		q.Body, _ = q.GetBody()
		return tries.RoundTrip(q)
	})
}
