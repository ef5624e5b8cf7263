package s3

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/health"
	"gavel/cas/remote"
	"gavel/internal/base/httpretry"
	"gavel/internal/testkit/httpfakes"
)

func fake(t *testing.T, address string) *bucket {
	for _, variable := range httpfakes.S3Env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	at, err := remote.Parse(address)
	check(t, err)
	b, err := Open(at, time.Hour)
	check(t, err)
	t.Cleanup(func() { b.Close() })
	return b.(*bucket)
}

// One blob that was told to slow down three times once failed its batch, and made the coordinator unready.
func TestABucketThatSaysSlowDown(t *testing.T) {
	server, ctx := httpfakes.StartS3(t), t.Context()
	server.Faults.Percent, server.PageKeys = 30, 7
	b, watch := fake(t, server.Store), health.New("s3", slog.New(slog.DiscardHandler))
	s := remote.New(b, watch, t.TempDir())
	var batch []cas.Content
	for i := range 100 {
		content := fmt.Appendf(nil, "%3d", i)
		batch = append(batch, cas.Content{Digest: cas.Of(content), Data: content})
	}
	check(t, errors.Join(s.PutAll(ctx, batch)...))
	size, err := b.Size(ctx)
	if kinds, _ := server.Requests(); err != nil || size != 300 || kinds["PUT blobs"] != 100 || kinds["GET list"] != 15 || server.Faults.Refused.Load() < 40 {
		t.Errorf("%d bytes after the requests %v: %v", size, kinds, err)
	}
	check(t, watch.Trouble())

	server.Faults.Percent, server.Faults.RetryAfter = 100, "3600"
	before := server.Faults.Requests.Load()
	if err := b.Put(ctx, batch[0].Digest, bytes.NewReader(batch[0].Data)); !errors.Is(err, httpretry.ErrBusy) || server.Faults.Requests.Load() != before+1 {
		t.Errorf("%d requests to a bucket that wants an hour's rest: %v", server.Faults.Requests.Load()-before, err)
	}
}

func TestLargeTransfersRepeatOnlyWhatFailed(t *testing.T) {
	for size, writes := range map[int]int{2 << 20: 1, 17 << 20: 4} {
		server, content := httpfakes.StartS3(t), make([]byte, size)
		server.Faults.Drop, server.Faults.Refuse, server.Faults.CutAfter = 1, 1, size/3
		_, _ = rand.NewChaCha8([32]byte{}).Read(content)
		b, d := fake(t, server.Store), cas.Of(content)
		check(t, b.Put(t.Context(), d, bytes.NewReader(content)))
		if kinds, sum := server.Requests(); sum != writes {
			t.Errorf("%d bytes were written with %v", size, kinds)
		}
		if got, err := cas.ReadAll(t.Context(), b, d); err != nil || !bytes.Equal(got, content) || server.Faults.Ranged.Load() < 2 {
			t.Errorf("%d of %d bytes after %d requests with Range: %v", len(got), size, server.Faults.Ranged.Load(), err)
		}
	}
}

// The store stayed unavailable under such a policy, because it asked with HeadBucket whether the bucket exists.
func TestAPolicyForOnePrefix(t *testing.T) {
	server, ctx, d := httpfakes.StartS3(t), t.Context(), cas.Of([]byte("blob"))
	server.OnePrefix, server.Region = true, "elsewhere"
	address := strings.Replace(server.Store, "region=here&", "", 1)
	b := fake(t, address)
	if missing, err := b.Missing(ctx, []cas.Digest{d}); err != nil || len(missing) != 1 {
		t.Fatalf("missing are %v: %v", missing, err)
	}
	if _, err := b.Open(ctx, d); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("an absent blob: %v", err)
	}
	if _, err := b.ReadFile(ctx, "file", 0, 1); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an absent file: %v", err)
	}
	check(t, b.Put(ctx, d, strings.NewReader("blob")))
	if missing, err := fake(t, address).Missing(ctx, []cas.Digest{d}); err != nil || len(missing) != 0 {
		t.Errorf("after the upload, missing are %v: %v", missing, err)
	}
	for other, want := range map[string]string{"builds/other": "Access Denied", "absent/farm": "the bucket does not exist"} {
		b := fake(t, strings.Replace(address, "builds/farm", other, 1)+"&region=elsewhere")
		if _, err := b.Missing(ctx, []cas.Digest{d}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", other, err, want)
		}
	}
}
