// Package s3 keeps blobs in a bucket of an S3 service. It talks to no host but the bucket's
// endpoint and the token service of a web identity, and so never asks a metadata service for
// credentials. An object that does not match its name is never returned whole.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"gavel/cas"
	"gavel/cas/health"
	"gavel/cas/remote"
	"gavel/internal/base/caches"
	"gavel/internal/base/httpretry"
	"gavel/internal/base/webproxy"
)

// bucket has these objects below its prefix:
//
//	blobs/HASH  a blob
//	used/HASH   empty; its time is the blob's last use, if that is later than the blob's own time
type bucket struct {
	client    *minio.Client
	transport *http.Transport
	at        remote.Address
	recordUse time.Duration
	recorded  caches.LRU[string, time.Time] // uses that this process has recorded, by hash
}

// Open prepares the connection to a bucket, whose service need not be running yet. recordUse is the minimum time
// between two updates of a blob's last-use time; 0 records no uses. The result also has a Sweep method like that of
// disk.Store.
func Open(at remote.Address, recordUse time.Duration) (remote.Service, error) {
	if err := s3utils.CheckValidBucketName(at.Host); err != nil {
		return nil, err
	}
	scheme, host, _ := strings.Cut(at.Endpoint, "://")
	transport, err := minio.DefaultTransport(scheme == "https")
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = remote.AtOnce
	patient := withRetries(webproxy.Named(transport))
	creds, err := provider(at.Region, patient)
	if err != nil {
		return nil, err
	}
	client, err := minio.New(host, &minio.Options{
		Creds: credentials.New(creds), Secure: scheme == "https", Region: at.Region, Transport: patient,
		MaxRetries: 1, // the number of tries: the transport repeats requests
	})
	if err != nil {
		return nil, err
	}
	recorded := caches.NewLRU[string, time.Time](maxRecorded)
	return &bucket{client: client, transport: transport, at: at, recordUse: recordUse, recorded: recorded}, nil
}

func (b *bucket) Close() error {
	b.transport.CloseIdleConnections()
	return nil
}

func (b *bucket) blob(hash string) string { return path.Join(b.at.Path, "blobs") + "/" + hash }
func (b *bucket) use(hash string) string  { return path.Join(b.at.Path, "used") + "/" + hash }

// stat describes an object. One that is absent has size 0 and the zero time.
func (b *bucket) stat(ctx context.Context, object string) (info minio.ObjectInfo, err error) {
	there, err := b.tryRead(ctx, object, func() (err error) {
		info, err = b.client.StatObject(ctx, b.at.Host, object, minio.StatObjectOptions{})
		return err
	})
	if !there {
		return minio.ObjectInfo{}, err
	}
	return info, nil
}

// get opens an object. The returned body is nil if the bucket exists but the object does not.
func (b *bucket) get(ctx context.Context, object string, part minio.GetObjectOptions) (body io.ReadCloser, info minio.ObjectInfo, err error) {
	_, err = b.tryRead(ctx, object, func() (err error) {
		body, info, _, err = minio.Core{Client: b.client}.GetObject(ctx, b.at.Host, object, part)
		return err
	})
	return body, info, err
}

// tryRead calls read, and reports whether the object exists. If the access policy covers only one prefix, S3 may answer
// 403 for a missing object, and does not name the bucket's region. tryRead then lists the object's name, which answers
// both questions.
func (b *bucket) tryRead(ctx context.Context, object string, read func() error) (there bool, err error) {
	err = read()
	if status := minio.ToErrorResponse(err).StatusCode; status == http.StatusForbidden || status == http.StatusBadRequest {
		if there, err = b.lists(ctx, object); minio.ToErrorResponse(err).Region != "" { // the client knows the region now
			there, err = b.lists(ctx, object)
		}
		if there {
			err = read()
		} else if err == nil {
			return false, nil
		}
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return false, nil
	}
	return err == nil, classifyError(err)
}

func (b *bucket) lists(ctx context.Context, object string) (bool, error) {
	for o := range b.client.ListObjectsIter(ctx, b.at.Host, minio.ListObjectsOptions{Prefix: object, Recursive: true, MaxKeys: 1}) {
		return o.Key == object, o.Err
	}
	return false, ctx.Err()
}

// fullCodes are the error codes with which services report that they are full. HTTP status 507 means the same.
var fullCodes = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "InsufficientCapacity"}

// classifyError wraps a service's error with health.ErrFull or httpretry.ErrBusy if one of them applies. It also gives a
// missing bucket a clear message.
func classifyError(err error) error {
	switch answer := minio.ToErrorResponse(err); {
	case answer.StatusCode == http.StatusInsufficientStorage, slices.Contains(fullCodes, answer.Code):
		return fmt.Errorf("%w: %w", health.ErrFull, err)
	case answer.StatusCode == http.StatusTooManyRequests, answer.StatusCode == http.StatusServiceUnavailable:
		return fmt.Errorf("%w: %w", httpretry.ErrBusy, err)
	case answer.Code == minio.NoSuchBucket:
		return errors.New("the bucket does not exist; create it")
	}
	return err
}

func (b *bucket) remove(ctx context.Context, object string) error {
	return b.client.RemoveObject(ctx, b.at.Host, object, minio.RemoveObjectOptions{})
}

// Written returns when a blob was written, or the zero time if the blob is missing. The call does not count as a use of
// the blob.
func (b *bucket) Written(ctx context.Context, d cas.Digest) (time.Time, error) {
	info, err := b.stat(ctx, b.blob(d.Hash))
	if err != nil || info.Size != d.Size {
		return time.Time{}, err
	}
	return info.LastModified, nil
}

func (b *bucket) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	var there sync.Map
	err := cas.Parallel(ctx, remote.AtOnce, ds, func(ctx context.Context, d cas.Digest) error {
		written, err := b.Written(ctx, d)
		if !written.IsZero() {
			there.Store(d, true)
			b.recordAccess(ctx, d.Hash, written)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	missing := slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { _, ok := there.Load(d); return ok })
	if len(missing) == 0 {
		return nil, nil
	}
	// The answer to HEAD does not say whether the object is absent or the whole bucket. The answer to GET does, and
	// unlike HeadBucket it needs no right beyond the prefix.
	body, _, err := b.get(ctx, b.blob(missing[0].Hash), minio.GetObjectOptions{})
	if body != nil {
		body.Close()
	}
	return missing, err
}

func (b *bucket) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	body, info, err := b.get(ctx, b.blob(d.Hash), minio.GetObjectOptions{})
	if body == nil {
		return nil, cmp.Or(err, cas.NotFound(d))
	}
	if info.Size != d.Size {
		body.Close()
		return nil, cas.NotFound(d)
	}
	b.recordAccess(ctx, d.Hash, info.LastModified)
	return &object{body, cas.Verify(d, body), info.LastModified, sync.OnceValue(func() error {
		if err := b.remove(ctx, b.blob(d.Hash)); err != nil {
			return fmt.Errorf("removing the damaged blob %s: %w", d, err)
		}
		return fmt.Errorf("blob %s was damaged in the bucket and has been removed: %w", d, cas.ErrNotFound)
	})}, nil
}

// object reads a blob. It removes a damaged one, so that the next Missing reports it.
type object struct {
	io.Closer
	verified io.Reader
	written  time.Time
	damaged  func() error
}

// Written returns when the blob was written.
func (o *object) Written() time.Time { return o.written }

func (o *object) Read(p []byte) (int, error) {
	n, err := o.verified.Read(p)
	if errors.Is(err, cas.ErrDigestMismatch) { // a broken connection gives io.ErrUnexpectedEOF
		err = o.damaged()
	}
	return n, err
}

func (b *bucket) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	return b.put(ctx, b.blob(d.Hash), r, d.Size)
}

// maxRecorded limits how many last-use times are cached in memory, so that they take a few megabytes.
const maxRecorded = 1 << 16

// recordAccess updates a blob's last-use time, unless the blob was written or used recently. A failure is ignored, because a
// full bucket must stay readable. The next use tries again.
func (b *bucket) recordAccess(ctx context.Context, hash string, written time.Time) {
	last, _ := b.recorded.Get(hash)
	if b.recordUse == 0 || time.Since(written) < b.recordUse || time.Since(last.Round(0)) < b.recordUse { // others evict by wall time
		return
	}
	if b.Use(ctx, hash) == nil {
		b.recorded.Add(hash, time.Now())
	}
}

// Use records that a blob is used now.
func (b *bucket) Use(ctx context.Context, hash string) error {
	_, err := b.client.PutObject(ctx, b.at.Host, b.use(hash), bytes.NewReader(nil), 0, minio.PutObjectOptions{DisableContentSha256: true})
	return err
}
