package operating

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/internal/base/dataformat"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/publictool"
)

func TestCacheOfABucketKeepsItsSize(t *testing.T) {
	t.Parallel()
	bucket := publictool.NewS3(t)
	cacheKeepsItsSize(t, bucket.Store, "AWS_ACCESS_KEY_ID="+bucket.Access, "AWS_SECRET_ACCESS_KEY="+bucket.Secret, "AWS_SESSION_TOKEN=")
}

// The CAS is that of another farm.
func TestCacheOfACASKeepsItsSize(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	other := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "1")
	cacheKeepsItsSize(t, "grpc://"+other.File().Endpoints[0])
}

// cacheKeepsItsSize has one client read more through each coordinator than its store may hold. Then a build
// passes through the full caches, with more inputs and more outputs than fit.
func cacheKeepsItsSize(t *testing.T, store string, env ...string) {
	const size, blobBytes, blobs = 32 << 20, 2 << 20, 23 // in turns of three, each coordinator gets every blob
	f := takeApart(farmtest.New(t, "--private", "--coordinators", "3", "--workers", "2"), env, "--store", store, "--store-size", "32MiB")
	farm, err := client.Connect(t.Context(), f.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	c, err := casclient.New([]grpc.ClientConnInterface{farm.BlobConn()}, casclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var digests []cas.Digest
	for n := range blobs {
		content := bytes.Repeat([]byte{byte(n + 1)}, blobBytes)
		digests = append(digests, cas.Of(content))
		if err := c.Put(t.Context(), digests[n], bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	var caches []*cacheDir
	for i := range 3 {
		caches = append(caches, &cacheDir{path: filepath.Join(f.Dir, fmt.Sprint("coordinator-", i+1), "store"), had: map[string]bool{}})
	}
	farmtest.Eventually(t, func() bool {
		for _, d := range digests {
			if _, err := cas.ReadAll(t.Context(), c, d); err != nil { // it checks the digest
				t.Fatal(err)
			}
			for _, cache := range caches {
				if taken := cache.look(); taken > size*11/10 {
					t.Fatalf("%s takes %d bytes, with a size of %d", cache.path, taken, size)
				}
			}
		}
		return !slices.ContainsFunc(caches, func(c *cacheDir) bool { return len(c.had)*blobBytes <= size })
	}, "a coordinator gets no reads, or its cache evicts nothing")

	inputs := map[string]string{}
	for n := range blobs {
		inputs[fmt.Sprint("in-", n)] = large(n, blobBytes>>20)["large"]
	}
	r := f.SubmitFiles(`mkdir out; for f in in-*; do { cat $f; echo built; } >out/$f; done`, inputs, "--validators", "1").Report(client.ExitDone)
	got := t.TempDir()
	f.Cli(0, "download", r.Build, "-o", got)
	for name, content := range inputs {
		if out, err := os.ReadFile(filepath.Join(got, "out", name)); string(out) != content+"built\n" {
			t.Errorf("the output %s has %d bytes, %v", name, len(out), err)
		}
	}
	if r.Verdict != "agreed" || len(r.Fined) > 0 {
		t.Errorf("the build ended as %+v", r)
	}
}

// cacheDir is the directory of a coordinator's store.
type cacheDir struct {
	path string
	had  map[string]bool // the large blobs that it had at any look
}

// look returns how many bytes of the disk the directory takes.
func (c *cacheDir) look() (taken int64) {
	_ = filepath.WalkDir(c.path, func(path string, e fs.DirEntry, _ error) error { // a file that has just gone does not count
		if s := new(syscall.Stat_t); syscall.Lstat(path, s) == nil {
			taken += s.Blocks * 512
			if !e.IsDir() && strings.HasPrefix(path, dataformat.Files(c.path, "blobs")) && !strings.Contains(path, "incoming") && s.Size > 1<<20 {
				c.had[e.Name()] = true
			}
		}
		return nil
	})
	return taken
}
