//go:build linux

package s3

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"gavel/cas"
	"gavel/cas/health"
	"gavel/cas/remote"
	"gavel/internal/testkit/httpfakes"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/publictool"
)

func open(t *testing.T, address string) (*remote.Store, *bucket) {
	t.Helper()
	at, err := remote.Parse(address)
	check(t, err)
	b, err := Open(at, time.Hour)
	check(t, err)
	t.Cleanup(func() { b.Close() })
	return remote.New(b, health.New(at.String(), slog.New(slog.DiscardHandler)), t.TempDir()), b.(*bucket)
}

func read(t *testing.T, s cas.Store, d cas.Digest) error {
	r, err := s.Open(t.Context(), d)
	if err == nil {
		defer r.Close()
		_, err = io.Copy(io.Discard, cas.Verify(d, r))
	}
	return err
}

func TestBucket(t *testing.T) {
	longtest.Slow(t)
	server, ctx := publictool.NewS3(t), t.Context()
	t.Setenv("AWS_ACCESS_KEY_ID", server.Access)
	t.Setenv("AWS_SECRET_ACCESS_KEY", server.Secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	s, _ := open(t, server.Store)
	var all []cas.Digest
	file := func(i int) string { return filepath.Join(server.Dir, "blobs", all[i].Hash) }
	for i, content := range []string{"read", "found", "needed", "damaged", strings.Repeat("in parts ", 2<<20)} {
		all = append(all, cas.Of([]byte(content)))
		if err := read(t, s, all[i]); !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("before the upload: %v", err)
		}
		check(t, s.Put(ctx, all[i], strings.NewReader(content)))
		check(t, read(t, s, all[i]))
		check(t, os.Chtimes(file(i), time.Time{}, time.Now().Add(-48*time.Hour)))
	}
	check(t, os.WriteFile(file(3), []byte("DAMAGED"), 0o644))
	if err := read(t, s, all[3]); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("a damaged blob: %v", err)
	}
	_, err := s.Missing(ctx, all[1:2])
	check(t, errors.Join(err, read(t, s, all[0])))
	_, other := open(t, server.Store) // another coordinator sweeps
	n, _, err := other.Sweep(ctx, time.Now().Add(-24*time.Hour), func(hash string) bool { return hash == all[2].Hash })
	check(t, err)
	if missing, err := s.Missing(ctx, all); err != nil || n != 1 || !slices.Equal(missing, all[3:]) {
		t.Errorf("%d are swept, missing are %v: %v", n, missing, err)
	}
	if size, err := other.Size(ctx); err != nil || size != all[0].Size+all[1].Size+all[2].Size {
		t.Errorf("the bucket has %d bytes: %v", size, err)
	}

	fails := func(address, want string) {
		t.Helper()
		s, _ := open(t, address)
		_, err := s.Missing(ctx, all)
		for _, err := range []error{err, read(t, s, all[0]), s.Put(ctx, all[0], strings.NewReader("read"))} {
			if !cas.StoreFailed(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want a failure of %s", err, want)
			}
		}
	}
	fails(strings.Replace(server.Store, "builds", "other", 1)+"&region=us-east-1", "the store s3://other/farm at")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	fails(server.Store, "the store s3://builds/farm at")
	server.Stop()
	fails(server.Store, "connection refused")

	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInsufficientStorage) }))
	defer full.Close()
	s, _ = open(t, "s3://builds?region=any&endpoint="+full.URL)
	if err := s.Put(ctx, all[0], strings.NewReader("read")); !strings.Contains(fmt.Sprint(err), "the store s3://builds at "+full.URL+" is full") {
		t.Errorf("a full bucket: %v", err)
	}
}

// A real server checks the signatures of repeated and resumed requests.
func TestARealServerBehindAnUnfriendlyProxy(t *testing.T) {
	longtest.Slow(t)
	server := publictool.NewS3(t)
	t.Setenv("AWS_ACCESS_KEY_ID", server.Access)
	t.Setenv("AWS_SECRET_ACCESS_KEY", server.Secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	bucket, endpoint, _ := strings.Cut(server.Store, "endpoint=")
	to, err := url.Parse(endpoint)
	check(t, err)
	faults := &httpfakes.Unfriendly{Next: httputil.NewSingleHostReverseProxy(to), Drop: 1, Refuse: 1, Status: http.StatusServiceUnavailable, CutAfter: 6 << 20}
	s, _ := open(t, bucket+"endpoint="+serve(t, faults.ServeHTTP))
	for _, content := range []string{"small", strings.Repeat("in parts ", 2<<20)} {
		d := cas.Of([]byte(content))
		check(t, s.Put(t.Context(), d, strings.NewReader(content)))
		check(t, read(t, s, d))
	}
	if faults.Ranged.Load() != 2 {
		t.Errorf("%d requests had Range, want 2", faults.Ranged.Load())
	}
}

func TestPartsOfBrokenUploadsAreRemoved(t *testing.T) {
	longtest.Slow(t)
	server, ctx := publictool.NewS3(t), t.Context()
	t.Setenv("AWS_ACCESS_KEY_ID", server.Access)
	t.Setenv("AWS_SECRET_ACCESS_KEY", server.Secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	s, b := open(t, server.Store)
	core, d := minio.Core{Client: b.client}, cas.Of([]byte("whole"))
	check(t, s.Put(ctx, d, strings.NewReader("whole")))
	foreign := []string{b.blob("no-blob"), "other/blobs/" + d.Hash}
	for _, object := range append([]string{b.blob(d.Hash), b.blob(d.Hash), b.blob(cas.Of([]byte("broken")).Hash)}, foreign...) {
		id, err := core.NewMultipartUpload(ctx, b.at.Host, object, minio.PutObjectOptions{})
		check(t, err)
		_, err = core.PutObjectPart(ctx, b.at.Host, object, id, 1, strings.NewReader("part"), 4, minio.PutObjectPartOptions{})
		check(t, err)
	}
	if n, err := b.RemoveBroken(ctx, time.Now().Add(-time.Hour)); n != 0 || err != nil {
		t.Errorf("%d uploads under way were removed: %v", n, err)
	}
	if n, err := b.RemoveBroken(ctx, time.Now().Add(time.Hour)); n != 3 || err != nil {
		t.Errorf("%d old uploads were removed: %v", n, err)
	}
	var left []string
	for u := range b.client.ListIncompleteUploads(ctx, b.at.Host, "", true) {
		check(t, u.Err)
		left = append(left, u.Key)
	}
	slices.Sort(left)
	if !slices.Equal(left, foreign) {
		t.Errorf("the uploads of %q are left, want %q", left, foreign)
	}
	check(t, read(t, s, d))
}

func TestCredentials(t *testing.T) {
	longtest.Slow(t)
	path := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", path)
	const file = "[default]\naws_access_key_id = a\naws_secret_access_key = b#c\n[program]\ncredential_process = false\n"
	for _, c := range []struct{ id, secret, profile, file, want string }{
		{"x", "y", "", file, "x y <nil>"},
		{"", "", "", file, "a b#c <nil>"},
		{"x", "", "", file, "the environment must have both"},
		{"", "", "program", file, `profile "program" of the credentials file must have both`},
		{"", "", "", "a line", "is malformed)"},
	} {
		t.Setenv("AWS_ACCESS_KEY_ID", c.id)
		t.Setenv("AWS_SECRET_ACCESS_KEY", c.secret)
		t.Setenv("AWS_PROFILE", c.profile)
		check(t, os.WriteFile(path, []byte(c.file), 0o600))
		v, err := new(keys).Retrieve()
		if got := fmt.Sprintln(v.AccessKeyID, v.SecretAccessKey, err); !strings.Contains(got, c.want) {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}

func TestFilesAreReadInParts(t *testing.T) {
	longtest.Slow(t)
	server, ctx := publictool.NewS3(t), t.Context()
	t.Setenv("AWS_ACCESS_KEY_ID", server.Access)
	t.Setenv("AWS_SECRET_ACCESS_KEY", server.Secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	_, b := open(t, server.Store)
	const name = "history/0/a.bundle"
	if _, err := b.ReadFile(ctx, name, 0, 1); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("before the upload: %v", err)
	}
	check(t, b.PutFile(ctx, name, strings.NewReader("0123456789"), 10))
	_, _, err := b.Sweep(ctx, time.Now().Add(time.Hour), func(string) bool { return false })
	check(t, err)
	for offset, want := range map[int64]string{0: "012", 4: "456", 8: "89", 12: ""} {
		if got, err := b.ReadFile(ctx, name, offset, 3); err != nil || string(got) != want {
			t.Errorf("at %d: %q, %v", offset, got, err)
		}
	}
	_, other := open(t, strings.Replace(server.Store, "builds", "absent", 1))
	if _, err := other.ReadFile(ctx, name, 0, 1); err == nil || errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the bucket: %v", err)
	}
}
