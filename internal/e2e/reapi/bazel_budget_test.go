package reapi

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gavel/internal/base/retry"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

var (
	storeMB     = flag.Int("store-mb", 64, "the size of the store, of which each invocation writes a quarter")
	invocations = flag.Int("invocations", 5, "how many invocations pass through the store")
)

// Each of five actions makes a twentieth of the store, and a last one reads all five.
const budgetRules = `
[genrule(name = "part%%d" %% i, outs = ["part%%d.bin" %% i], cmd = "yes %[1]d-%%d | head -c %[2]d >$@ || true" %% i) for i in range(5)]
genrule(name = "all", srcs = ["part%%d.bin" %% i for i in range(5)], outs = ["size.txt"], cmd = "cat $(SRCS) | wc -c >$@")
`

// roomOf returns the room that a directory takes on its disk, as du does.
func roomOf(dir string) (bytes int64) {
	files := map[uint64]bool{}
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			if s := info.Sys().(*syscall.Stat_t); !files[s.Ino] {
				files[s.Ino], bytes = true, bytes+s.Blocks*512
			}
		}
		return nil
	})
	return bytes
}

// Clean invocations of Bazel write more than the store holds. None fails, and the store keeps its size.
func TestInvocationsPassThroughASmallStore(t *testing.T) {
	longtest.Long(t)
	const all, minimal = "--remote_download_outputs=all", "--remote_download_minimal"
	size := int64(*storeMB) * 1e6
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "3", "--store-size", fmt.Sprint(size), "--store-lease", "2s")
	w := newWorkspace(t, 1)
	invoke := func(n int, download string) {
		t.Helper()
		part := size / 20
		if err := errors.Join(os.MkdirAll(filepath.Join(w.dir, "big"), 0o755), os.WriteFile(filepath.Join(w.dir, "big", "BUILD"), fmt.Appendf(nil, budgetRules, n, part), 0o644)); err != nil {
			t.Fatal(err)
		}
		w.bazel("clean")
		said := w.bazel("build", "--remote_executor=grpc://"+f.File().Endpoints[0], download, "//big:all")
		if strings.Contains(said, "retrying the build") { // so a new Bazel hides a lost blob
			t.Fatalf("invocation %d has lost a blob: %s", n, said)
		}
		if download == all && w.file("big/size.txt") != strconv.FormatInt(5*part, 10)+"\n" {
			t.Fatalf("invocation %d has read %s bytes", n, w.file("big/size.txt"))
		}
	}
	var maximum int64
	var watching sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watching.Go(func() {
		for retry.Pause(ctx, 50*time.Millisecond) {
			maximum = max(maximum, roomOf(filepath.Join(f.Dir, "store")))
		}
	})
	for n := range *invocations {
		invoke(n, []string{all, minimal}[n%2])
	}
	invoke(0, minimal) // its outputs are evicted, so its entries in the cache must not answer
	invoke(0, all)
	cancel()
	watching.Wait()
	t.Logf("the store took at most %d%% of its size", 100*maximum/size)
	if maximum > size+size/10 || maximum < size/2 {
		t.Errorf("the store took up to %d bytes, and has a size of %d", maximum, size)
	}
}
